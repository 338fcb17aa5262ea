package swarm

import (
	"context"
	"io"
	"time"
)

const (
	// readPatience is how long one read of the disk may take.
	readPatience = 10 * time.Second
	// Each read that was given up keeps a thread until it returns. While maxHungReads do, no further one begins.
	maxHungReads = 16
)

// Check forgets the pieces of a blob whose files somebody has deleted. It returns when ctx ends, even if the disk hangs.
func (s *Store) Check(ctx context.Context, digest string) {
	select {
	case s.checking <- struct{}{}:
	case <-ctx.Done():
		return
	}
	checking, done := context.WithCancel(ctx)
	go func() {
		defer done()
		s.cache.Check(digest)
		<-s.checking
	}()
	<-checking.Done()
}

// copyOrGiveUp is Cache.CopyHeld that fails with errHangs if the disk does not answer. The time that w takes does not count.
func (s *Store) copyOrGiveUp(w io.Writer, digest string, offset, most uint64) (copied uint64, err error) {
	if s.hungReads.Load() >= maxHungReads {
		return 0, errHangs
	}
	h, ended := handover{make(chan []byte), make(chan error), make(chan struct{})}, make(chan struct{})
	defer close(h.gone)
	var result error
	go func() {
		defer close(ended)
		_, result = s.cache.CopyHeld(h, digest, offset, most)
	}()
	for {
		select {
		case data := <-h.data:
			n, err := w.Write(data)
			copied += uint64(n)
			h.written <- err
		case <-ended:
			return copied, result
		case <-time.After(readPatience):
			s.hungReads.Add(1)
			go func() { <-ended; s.hungReads.Add(-1) }()
			return copied, errHangs
		}
	}
}

// handover lends what is written to another goroutine, until that is gone. Unlike io.Pipe, it needs no second buffer.
type handover struct {
	data    chan []byte
	written chan error
	gone    chan struct{}
}

// Write implements io.Writer.
func (h handover) Write(p []byte) (int, error) {
	select {
	case h.data <- p:
		return len(p), <-h.written
	case <-h.gone:
		return 0, io.ErrClosedPipe
	}
}
