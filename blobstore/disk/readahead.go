package disk

import (
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// A crowd of readers has memory only for small reads, between which a disk would seek. So they say what they will read next, and the
// kernel reads that into the page cache in one go.

const (
	// maxReadAheads bounds those under way on a disk, since Raft's syncs may wait in the same queue.
	maxReadAheads = 2
	// readAheadPatience is how long a read waits for its turn, before it reads only its own cells.
	readAheadPatience = 3 * time.Second
)

// readAhead has the disk begin to read a run of cells and so many after it. Other reads of the shard wait for that, since they would
// cut it into pieces.
func (s *OpenShard) readAhead(first, cells, ahead int) {
	if ahead == 0 && len(s.announcing) == 0 {
		return
	}
	late := time.After(readAheadPatience)
	select {
	case s.announcing <- struct{}{}:
		defer func() { <-s.announcing }()
	case <-late:
		return
	}
	offset := s.Layout.CellOffset(first)
	length := int64(min(s.Layout.CellsBytes(first, cells+ahead), layout.ReadAheadBytes))
	if ahead == 0 || !s.cold && isInMemory(s.file, offset) && isInMemory(s.file, offset+length-1) {
		return
	}
	s.cold = true
	select {
	case s.Disk.readAheads <- struct{}{}:
	case <-late:
		return
	}
	call := s.Disk.load.begin(length)
	willRead(s.file, offset, length)
	go func() { // ends when the disk answers
		_, _ = s.file.ReadAt(make([]byte, 1), offset+length-1) // Whoever wants this byte gets the error too.
		call.end()
		<-s.Disk.readAheads
	}()
}
