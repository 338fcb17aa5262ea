package metadata

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/durable"
)

// A snapshot is a state on its way to another node: a header, the database file as of one transaction, and the SHA-256
// of both.
//
//	offset  bytes
//	     0      8  magic
//	     8      4  version
//	    12      4  zero
//	    16      8  log index that the state has reached
//	    24      8  term of that entry
//	    32      8  bytes of the database, n
//	    40      n  database
//	40 + n     32  SHA-256 of all that precedes
//
// Numbers are big endian.
const (
	snapshotMagic       = "ATOLLST\n"
	snapshotVersion     = 1
	snapshotHeaderBytes = 40
	copyBufferBytes     = 256 << 10
)

type snapshotHeader struct {
	logIndex, term uint64
	databaseBytes  int64
}

func (h snapshotHeader) encode() []byte {
	out := append(make([]byte, 0, snapshotHeaderBytes), snapshotMagic...)
	out = binary.BigEndian.AppendUint32(out, snapshotVersion)
	out = binary.BigEndian.AppendUint32(out, 0)
	out = binary.BigEndian.AppendUint64(out, h.logIndex)
	out = binary.BigEndian.AppendUint64(out, h.term)
	return binary.BigEndian.AppendUint64(out, uint64(h.databaseBytes))
}

func decodeSnapshotHeader(encoded []byte) (snapshotHeader, error) {
	if len(encoded) != snapshotHeaderBytes || string(encoded[:8]) != snapshotMagic {
		return snapshotHeader{}, fmt.Errorf("%w: not a snapshot of a state", ErrCorrupt)
	}
	if version := binary.BigEndian.Uint32(encoded[8:]); version != snapshotVersion {
		return snapshotHeader{}, fmt.Errorf("snapshot has version %d, and this version of atoll knows only version %d", version, snapshotVersion)
	}
	h := snapshotHeader{
		logIndex:      binary.BigEndian.Uint64(encoded[16:]),
		term:          binary.BigEndian.Uint64(encoded[24:]),
		databaseBytes: int64(binary.BigEndian.Uint64(encoded[32:])),
	}
	if h.databaseBytes < 0 {
		return snapshotHeader{}, fmt.Errorf("%w: snapshot has a negative size", ErrCorrupt)
	}
	return h, nil
}

// Snapshot returns a stream of the whole current state, its size in bytes, and the log index that it covers. It first
// copies the state to an unnamed file: otherwise a slow receiver would keep a transaction open, and the database would
// grow with every change. Closing the stream frees the copy.
func (m *Machine) Snapshot() (state io.ReadCloser, size int64, logIndex uint64, err error) {
	file, err := os.CreateTemp(m.cfg.Dir, stateFile+".outgoing-")
	if err != nil {
		return nil, 0, 0, fmt.Errorf("take snapshot: %w", err)
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("take snapshot: %w", err)
			file.Close()
		}
	}()
	if err := os.Remove(file.Name()); err != nil {
		return nil, 0, 0, err
	}
	if err := m.viewCommitted(func(v view) error {
		at, err := v.position()
		if err != nil {
			return err
		}
		logIndex = at.logIndex
		return writeSnapshot(file, v.tx, at)
	}); err != nil {
		return nil, 0, 0, err
	}
	if size, err = file.Seek(0, io.SeekCurrent); err != nil {
		return nil, 0, 0, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return nil, 0, 0, err
	}
	return file, size, logIndex, nil
}

func writeSnapshot(w io.Writer, tx *bolt.Tx, at position) error {
	digest := sha256.New()
	buffered := bufio.NewWriterSize(io.MultiWriter(w, digest), copyBufferBytes)
	header := snapshotHeader{logIndex: at.logIndex, term: at.term, databaseBytes: tx.Size()}
	if _, err := buffered.Write(header.encode()); err != nil {
		return err
	}
	if _, err := tx.WriteTo(buffered); err != nil {
		return err
	}
	if err := buffered.Flush(); err != nil {
		return err
	}
	_, err := w.Write(digest.Sum(nil))
	return err
}

// Restore replaces the state by one from Snapshot. It checks every record before it replaces the old state with a
// single rename; after an error before that, the old state is intact and in use. A snapshot older than the current
// state is read to its end and dropped. Restore must not overlap with Apply.
func (m *Machine) Restore(state io.Reader) error {
	if err := m.restore(state); err != nil {
		return fmt.Errorf("restore state: %w", err)
	}
	return nil
}

func (m *Machine) restore(state io.Reader) error {
	encoded := make([]byte, snapshotHeaderBytes)
	if _, err := io.ReadFull(state, encoded); err != nil {
		return fmt.Errorf("read header: %w", err)
	}
	header, err := decodeSnapshotHeader(encoded)
	if err != nil {
		return err
	}
	if applied, _ := m.Applied(); header.logIndex < applied {
		m.cfg.Logger.Info().Uint64("index", header.logIndex).Uint64("applied", applied).Msg("ignored a snapshot older than the state")
		_, err := io.Copy(io.Discard, state)
		return err
	}
	incoming := filepath.Join(m.cfg.Dir, incomingFile)
	db, err := receive(incoming, header, state)
	if err != nil {
		if removeErr := os.Remove(incoming); !errors.Is(removeErr, fs.ErrNotExist) {
			err = errors.Join(err, removeErr)
		}
		return err
	}
	return m.swapDatabase(db)
}

// receive writes the database to a file, syncs it, checks that it is complete, and opens it.
func receive(path string, header snapshotHeader, state io.Reader) (*bolt.DB, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(receiveFile(file, header, state), file.Close()); err != nil {
		return nil, err
	}
	db, err := openDatabase(path)
	if err != nil {
		return nil, err
	}
	if err := viewDatabase(db, func(v view) error { return verify(v, header) }); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

func receiveFile(file *os.File, header snapshotHeader, state io.Reader) error {
	digest := sha256.New()
	digest.Write(header.encode())
	buffer := make([]byte, copyBufferBytes)
	// Hide the file's ReadFrom, so that CopyBuffer uses the buffer.
	to := struct{ io.Writer }{io.MultiWriter(file, digest)}
	n, err := io.CopyBuffer(to, io.LimitReader(state, header.databaseBytes), buffer)
	if err != nil {
		return err
	}
	if n != header.databaseBytes {
		return fmt.Errorf("%w: snapshot ends after %d of %d bytes", ErrCorrupt, n, header.databaseBytes)
	}
	var sum [sha256.Size]byte
	if _, err := io.ReadFull(state, sum[:]); err != nil {
		return fmt.Errorf("read digest: %w", err)
	}
	if !bytes.Equal(sum[:], digest.Sum(nil)) {
		return fmt.Errorf("%w: snapshot's digest does not match", ErrCorrupt)
	}
	switch _, err := io.ReadFull(state, make([]byte, 1)); {
	case err == nil:
		return fmt.Errorf("%w: snapshot has data after its end", ErrCorrupt)
	case !errors.Is(err, io.EOF):
		return fmt.Errorf("read end: %w", err)
	}
	return file.Sync()
}

// swapDatabase replaces the database by another one, which is open and complete. A crash leaves either of them.
func (m *Machine) swapDatabase(db *bolt.DB) error {
	m.lock.Lock()
	defer m.lock.Unlock()
	if err := m.usable(); err != nil {
		return errors.Join(err, db.Close())
	}
	if err := os.Rename(filepath.Join(m.cfg.Dir, incomingFile), filepath.Join(m.cfg.Dir, stateFile)); err != nil {
		return errors.Join(err, db.Close())
	}
	// From here on the new database is the state. bbolt uses its file descriptor, so the rename does not matter to it.
	old := m.db
	m.db = db
	m.setPending(nil)
	m.names.forget()
	err := errors.Join(durable.SyncFolder(m.cfg.Dir), old.Close())
	if err == nil {
		err = m.publish(nil)
	}
	m.moreChanges.Raise()
	if err != nil {
		m.fail(err)
	}
	return err
}

// Verify reads the whole state and checks every record and the state hash, which takes time in proportion to its size.
// Error: ErrCorrupt.
func (m *Machine) Verify() error {
	if err := m.runRead(func() error { return viewPending(m.db, m.pending.Load(), verifyAll) }); err != nil {
		return fmt.Errorf("verify state: %w", err)
	}
	return nil
}

func verifyAll(v view) error {
	at, err := v.position()
	if err != nil {
		return err
	}
	return verify(v, snapshotHeader{logIndex: at.logIndex, term: at.term})
}

// verify checks that a state matches its header, that each record matches its checksum, and that all together match the
// state hash, which alone shows missing records.
func verify(v view, header snapshotHeader) error {
	at, err := v.position()
	if err != nil {
		return err
	}
	if at.logIndex != header.logIndex || at.term != header.term {
		return fmt.Errorf("%w: state has reached log index %d of term %d, but its header says %d of term %d",
			ErrCorrupt, at.logIndex, at.term, header.logIndex, header.term)
	}
	level, err := v.level()
	if err != nil {
		return err
	}
	var hash stateHash
	for _, b := range stateBuckets(level) {
		err := v.scan(b, span{}, func(key, value []byte) error {
			hash.add(b, key, value)
			return nil
		})
		if err != nil {
			return err
		}
	}
	if hash != at.hash {
		return fmt.Errorf("%w: records have the hash %x, but the state's is %x", ErrCorrupt, hash.bytes(), at.hash.bytes())
	}
	return nil
}
