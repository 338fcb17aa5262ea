package advisories

import (
	"encoding/binary"
	"os"
	"slices"
)

// spillBytes is how many bytes of lines wait in memory.
const spillBytes = 16 << 20

// spill sorts lines into piles, of which there may be too many for a file each. They go into one file in chunks, and each chunk begins
// with the place of its pile's previous one, so that memory does not grow with the number of lines.
type spill struct {
	file *os.File
	size int64
	// limit is spillBytes, less in tests.
	limit   int
	waiting int
	dirty   []*pile
}

// pile has the lines of one bucket.
type pile struct {
	last    chunk
	waiting []byte
}

// chunk is a place in the file; the zero value is none.
type chunk struct{ Offset, Size int64 }

const chunkHeaderBytes = 16

func (s *spill) add(p *pile, line []byte) error {
	if len(p.waiting) == 0 {
		s.dirty = append(s.dirty, p)
	}
	p.waiting = append(p.waiting, line...)
	if s.waiting += len(line); s.waiting < s.limit {
		return nil
	}
	return s.flush()
}

func (s *spill) flush() error {
	for _, p := range s.dirty {
		header := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(p.last.Offset)), uint64(p.last.Size))
		if _, err := s.file.WriteAt(append(header, p.waiting...), s.size); err != nil {
			return err
		}
		p.last, p.waiting = chunk{s.size, int64(len(p.waiting))}, nil
		s.size += chunkHeaderBytes + p.last.Size
	}
	s.dirty, s.waiting = nil, 0
	return nil
}

// truncate goes back to an earlier size. The piles that have grown since can't be used again.
func (s *spill) truncate(size int64) error {
	*s = spill{file: s.file, size: size, limit: s.limit}
	return s.file.Truncate(size)
}

// each visits a pile's chunks in the order in which they were added. It comes after flush.
func (s *spill) each(p *pile, visit func(lines []byte) error) error {
	var chunks []chunk
	for at, header := p.last, make([]byte, chunkHeaderBytes); at.Size > 0; {
		if _, err := s.file.ReadAt(header, at.Offset); err != nil {
			return err
		}
		chunks = append(chunks, at)
		at = chunk{int64(binary.BigEndian.Uint64(header)), int64(binary.BigEndian.Uint64(header[8:]))}
	}
	for _, at := range slices.Backward(chunks) {
		lines := make([]byte, at.Size)
		if _, err := s.file.ReadAt(lines, at.Offset+chunkHeaderBytes); err != nil {
			return err
		}
		if err := visit(lines); err != nil {
			return err
		}
	}
	return nil
}
