package metadata

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
)

// A snapshot is a state as backups store it, and as releases up to 0.3.0 send it: a header, a database file, and the SHA-256 of both.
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

// Snapshot returns a snapshot of the whole current state, its size in bytes, and the log index that it covers. It first
// copies the live records to a file, which closing the stream frees. SendState needs no such room.
func (m *Machine) Snapshot() (state io.ReadCloser, size int64, logIndex uint64, err error) {
	live, err := newStateCopy(m.cfg.Dir)
	if err != nil {
		return nil, 0, 0, fmt.Errorf("take snapshot: %w", err)
	}
	defer live.Discard()
	w := m.beginWalk()
	defer w.end()
	if err = w.run(context.Background(), live.add); err == nil {
		err = viewDatabase(live.db, func(v view) error {
			state, size, err = openSnapshot(v, live.path)
			return err
		})
	}
	if err != nil {
		return nil, 0, 0, fmt.Errorf("take snapshot: %w", err)
	}
	return state, size, live.at.logIndex, nil
}

// openSnapshot returns the snapshot of a database that no longer changes, and its size.
func openSnapshot(v view, path string) (io.ReadCloser, int64, error) {
	at, err := v.position()
	if err != nil {
		return nil, 0, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	header := snapshotHeader{logIndex: at.logIndex, term: at.term, databaseBytes: v.tx.Size()}
	content := io.MultiReader(bytes.NewReader(header.encode()), io.LimitReader(file, header.databaseBytes))
	digest := sha256.New()
	snapshot := struct {
		io.Reader
		io.Closer
	}{io.MultiReader(io.TeeReader(content, digest), &sumReader{digest: digest}), file}
	return snapshot, snapshotHeaderBytes + header.databaseBytes + sha256.Size, nil
}

// sumReader returns the sum that a digest has at the first read.
type sumReader struct {
	digest hash.Hash
	sum    io.Reader
}

// Read implements io.Reader.
func (r *sumReader) Read(p []byte) (int, error) {
	if r.sum == nil {
		r.sum = bytes.NewReader(r.digest.Sum(nil))
	}
	return r.sum.Read(p)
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
	file, err := os.CreateTemp(m.cfg.Dir, incomingFile)
	if err != nil {
		return err
	}
	received := &stateCopy{path: file.Name()}
	header, err := readSnapshot(state, file)
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil {
		received.db, err = openDatabase(received.path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(received.path))
	}
	defer received.Discard()
	if err := received.verify(); err != nil {
		return err
	}
	if at := received.at; at.logIndex != header.logIndex || at.term != header.term {
		return fmt.Errorf("%w: state has reached log index %d of term %d, but its header says %d of term %d",
			ErrCorrupt, at.logIndex, at.term, header.logIndex, header.term)
	}
	return receivedState{received, m}.Install()
}

// readSnapshot writes the database in a snapshot to file, and checks that it is complete.
func readSnapshot(state io.Reader, file io.Writer) (snapshotHeader, error) {
	encoded := make([]byte, snapshotHeaderBytes)
	if _, err := io.ReadFull(state, encoded); err != nil {
		return snapshotHeader{}, fmt.Errorf("read header: %w", err)
	}
	header, err := decodeSnapshotHeader(encoded)
	if err != nil {
		return header, err
	}
	return header, receiveFile(file, header, state)
}

func receiveFile(file io.Writer, header snapshotHeader, state io.Reader) error {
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
	return nil
}

// verifyUnused checks the state while it is being opened. Error: ErrCorrupt.
func (m *Machine) verifyUnused() error {
	whole := &stateCopy{path: m.db.Path(), db: m.db, size: liveSize{fileBytes: m.fileBytes()}}
	if err := whole.verify(); err != nil {
		return err
	}
	m.liveSize.Store(&whole.size)
	return nil
}

// verify checks a database that has not come in slices, and that nothing else uses yet. Error: ErrCorrupt.
func (c *stateCopy) verify() error {
	readAhead(context.Background(), c.path, 0)
	return viewDatabase(c.db, func(v view) (err error) {
		if c.at, err = v.position(); err != nil {
			return err
		}
		if c.level, err = v.level(); err != nil {
			return err
		}
		v.size = &c.size
		for _, b := range stateBuckets(c.level) {
			err := v.scan(b, span{}, func(key, value []byte) error {
				c.hash.add(b, key, value)
				return nil
			})
			if err != nil {
				return err
			}
		}
		return c.at.checkHash(c.hash)
	})
}
