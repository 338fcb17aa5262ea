package cache

import (
	"errors"
	"os"
	"time"
)

var errHangs = errors.New("the cache's disk does not answer")

// readCalls are the system calls of readers. Tests replace them.
type readCalls struct {
	open   func(path string) (*os.File, error)
	readAt func(file *os.File, data []byte, offset int64) (int, error)
	// readResident reports whether it could fill data from the page cache. It never waits for the disk.
	readResident func(file *os.File, data []byte, offset int64) bool
}

var systemCalls = readCalls{open: os.Open, readAt: (*os.File).ReadAt, readResident: readResident}

func (c *Cache) isBypassed() bool { return c.hung.Load() > 0 }

// awaitDisk reports whether an operation has ended within diskPatience. If it takes longer, no other begins until it has
// ended, so that threads don't pile up in the disk. Then undo is called, unless it is nil.
func (c *Cache) awaitDisk(operation, undo func()) bool {
	if c.isBypassed() {
		return false
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		operation()
	}()
	patience := time.NewTimer(diskPatience)
	defer patience.Stop()
	select {
	case <-ended:
		return true
	case <-patience.C:
	}
	if c.hung.Add(1) == 1 {
		c.cfg.Logger.Warn().Err(errHangs).Str("folder", c.cfg.Dir).Msg("bypassing the cache until its disk answers")
	}
	go func() {
		defer c.hung.Add(-1)
		<-ended
		if undo != nil {
			undo()
		}
	}()
	return false
}

// openOrGiveUp is openFile for a reader that has a source. Error: errHangs.
func (c *Cache) openOrGiveUp(p *piece) (*pieceFile, error) {
	var opened *pieceFile
	var err error
	closeLate := func() {
		if err == nil {
			_ = opened.file.Close() // It was only read.
		}
	}
	if !c.awaitDisk(func() { opened, err = c.openFile(p) }, closeLate) {
		return nil, errHangs
	}
	if err == nil {
		opened.hasSource = true
	}
	return opened, err
}

// read fills data. After errHangs, the caller must not use that memory again.
func (f *pieceFile) read(data []byte, offset int64) error {
	if !f.hasSource {
		_, err := f.file.ReadAt(data, offset)
		return err
	}
	if f.cache.calls.readResident(f.file, data, offset) { // Popular pieces need no second goroutine.
		return nil
	}
	var err error
	if !f.cache.awaitDisk(func() { _, err = f.cache.calls.readAt(f.file, data, offset) }, nil) {
		return errHangs
	}
	return err
}
