package unpack

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

const (
	// heldBytes is the largest file that is held in memory.
	heldBytes = 32 << 20
	// spoolWriteBytes is how much is written to a temporary file at once.
	spoolWriteBytes = 256 << 10
)

// errSpool marks errors of the temporary files, which are not the layer's fault.
var errSpool = errors.New("write a temporary file")

// spool gives extractors random access to one file of a stream at a time.
type spool struct {
	// dir is for temporary files, and room how many bytes they may have together. The caller removes it.
	dir  string
	room int64
	// buffer is used for one file after the other. The system provides its pages as they are touched.
	buffer []byte
	// wroteFile is set by the first temporary file.
	wroteFile bool
}

func newSpool(dir string, room int64) (*spool, error) {
	s := &spool{dir: dir, room: room, buffer: make([]byte, heldBytes)}
	return s, os.MkdirAll(s.empty(), 0o700)
}

func (s *spool) path(name string) string { return filepath.Join(s.dir, name) }

// empty returns a folder with nothing in it.
func (s *spool) empty() string { return s.path("empty") }

// hold returns content until release is called.
func (s *spool) hold(content io.Reader, size int64) (held io.ReaderAt, release func(), err error) {
	if size <= heldBytes {
		_, err := io.ReadFull(content, s.buffer[:size])
		return bytes.NewReader(s.buffer[:size]), func() {}, err
	}
	file, err := s.write("held", content, size)
	if err != nil {
		return nil, nil, err
	}
	return file, func() { _, _ = file.Close(), os.Remove(file.Name()) }, nil
}

// keep writes content to a file that stays, and returns its name in dir. That is derived from a key, and has nothing of its bytes.
func (s *spool) keep(key string, content io.Reader, size int64) (name string, err error) {
	name = fmt.Sprintf("%x", sha256.Sum256([]byte(key)))
	file, err := s.write(name, content, size)
	if err != nil {
		return "", err
	}
	s.room -= size
	if err := file.Close(); err != nil {
		return "", fmt.Errorf("%w: %w", errSpool, err)
	}
	return name, nil
}

func (s *spool) write(name string, content io.Reader, size int64) (*os.File, error) {
	if size > s.room {
		return nil, fmt.Errorf("%w: the data folder has no room for %d MiB", errSpool, size>>20)
	}
	s.wroteFile = true
	file, err := os.Create(s.path(name))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errSpool, err)
	}
	for left := size; left > 0; left -= spoolWriteBytes {
		piece := s.buffer[:min(left, spoolWriteBytes)]
		if _, err := io.ReadFull(content, piece); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		if _, err := file.Write(piece); err != nil {
			return nil, errors.Join(fmt.Errorf("%w: %w", errSpool, err), file.Close())
		}
	}
	return file, nil
}
