package state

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

	"github.com/atollregistry/atoll/proto"
)

// A snapshot is a state as backups store it: a header, a database file, and the SHA-256 of both.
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

// IsSnapshot reports whether something begins like a snapshot.
func IsSnapshot(content io.Reader) bool {
	head, _ := io.ReadAll(io.LimitReader(content, int64(len(snapshotMagic)))) // What can't be read is none.
	return string(head) == snapshotMagic
}

// Snapshot returns the snapshot of a complete copy, and its size. It stays readable when the copy is discarded.
func (c *Copy) Snapshot() (io.ReadCloser, int64, error) {
	var header snapshotHeader
	err := c.View(func(v View) error {
		at, err := v.Position()
		header = snapshotHeader{logIndex: at.LogIndex, term: at.Term, databaseBytes: v.tx.Size()}
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	file, err := os.Open(c.path)
	if err != nil {
		return nil, 0, err
	}
	content := io.MultiReader(bytes.NewReader(header.encode()), io.LimitReader(file, header.databaseBytes))
	digest := sha256.New()
	snapshot := struct {
		io.Reader
		io.Closer
	}{io.MultiReader(io.TeeReader(content, digest), &sumReader{digest: digest}), file}
	return snapshot, snapshotHeaderBytes + header.databaseBytes + sha256.Size, nil
}

// Snapshot returns the snapshot of a state that no longer changes, and its size.
func (d *DB) Snapshot() (snapshot io.ReadCloser, size int64, err error) {
	if err := d.Sync(); err != nil {
		d.reportFatal(err)
		return nil, 0, err
	}
	err = d.runRead(ErrCorrupt, func() error {
		snapshot, size, err = (&Copy{path: d.path(), db: d.file}).Snapshot()
		return err
	})
	return snapshot, size, err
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

// ReceiveSnapshot stores a snapshot as a copy beside d, and checks every record. The caller must discard it.
func (d *DB) ReceiveSnapshot(snapshot io.Reader) (*Copy, error) {
	file, err := os.CreateTemp(d.cfg.Dir, incomingFile)
	if err != nil {
		return nil, err
	}
	received := &Copy{path: file.Name(), schema: d.cfg.Schema}
	header, err := readSnapshot(snapshot, file)
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil {
		received.db, err = openDatabase(received.path, received.schema)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(received.path))
	}
	err = d.verifyCopy(received)
	if at := received.at; err == nil && (at.LogIndex != header.logIndex || at.Term != header.term) {
		err = fmt.Errorf("%w: state has reached log index %d of term %d, but its header says %d of term %d",
			ErrCorrupt, at.LogIndex, at.Term, header.logIndex, header.term)
	}
	if err != nil {
		received.Discard()
		return nil, err
	}
	return received, nil
}

// CheckSnapshot checks every byte of a snapshot, and that it has reached logIndex. Error: ErrCorrupt.
func CheckSnapshot(snapshot io.Reader, logIndex uint64) error {
	header, err := readSnapshot(snapshot, io.Discard)
	if err == nil && header.logIndex != logIndex {
		return fmt.Errorf("%w: it has log index %d instead of %d", ErrCorrupt, header.logIndex, logIndex)
	}
	return err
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

// VerifyUnused checks the state while it is being opened. Error: ErrCorrupt.
func (d *DB) VerifyUnused() error {
	whole := &Copy{path: d.path(), db: d.file, size: liveSize{fileBytes: d.fileBytes()}}
	if err := d.verifyCopy(whole); err != nil {
		return err
	}
	d.liveSize.Store(&whole.size)
	return nil
}

// verifyCopy checks a database that has not come in slices, and that nothing else uses yet. Error: ErrCorrupt.
func (d *DB) verifyCopy(c *Copy) error {
	readAhead(context.Background(), c.path, 0)
	w := &walk{db: d, backlog: &backlog{}, checksOnly: true, size: c.size}
	slice := &proto.StateSlice{}
	return c.View(func(v View) (err error) {
		c.at, err = v.Position()
		for err == nil && !w.complete {
			err = w.fill(v, slice)
		}
		c.level = slice.GetLevel()
		c.size = w.size
		return err
	})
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
