package state

import (
	"errors"
	"sync"

	"github.com/atollregistry/atoll/proto"
)

const (
	// maxBacklogBytes bounds the writes that wait for the next slice of a walk. Beyond it the walk fails, and never the writer.
	maxBacklogBytes = 128 << 20
	// writeOverheadBytes is the memory of a write besides its key and value.
	writeOverheadBytes = 160
)

var (
	errStateReplaced = errors.New("the leader's state has replaced this node's meanwhile: try again")
	// ErrWritesUndone ends a walk that may have seen records which were taken back.
	ErrWritesUndone = errors.New("a log entry has failed meanwhile: try again")
	errWalkTooSlow  = errors.New("the state changes faster than its copy is written: check the link and the disk at the receiving end")
)

// recordWrite is one write of a command, and by how much it has changed the state hash.
type recordWrite struct {
	logIndex   uint64
	record     *proto.StateRecord
	difference Hash
}

func (w recordWrite) bytes() int {
	return writeOverheadBytes + len(w.record.GetKey()) + len(w.record.GetSealed())
}

// backlog has the writes that a walk has yet to look at, in order. They get there before any reader can see them.
type backlog struct {
	writes []recordWrite
	bytes  int
	// err says why writes are missing.
	err error
}

// backlogs are those of all running walks.
type backlogs struct {
	mu      sync.Mutex // also guards each backlog
	running map[*backlog]struct{}
}

func (all *backlogs) open() *backlog {
	all.mu.Lock()
	defer all.mu.Unlock()
	b := &backlog{}
	all.running[b] = struct{}{}
	return b
}

func (all *backlogs) close(b *backlog) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.running, b)
}

// ifAny returns nil while no walk runs.
func (all *backlogs) ifAny() *backlogs {
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.running) == 0 {
		return nil
	}
	return all
}

func (all *backlogs) add(write recordWrite) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for b := range all.running {
		b.writes = append(b.writes, write)
		b.bytes += write.bytes()
		if b.bytes > maxBacklogBytes {
			*b = backlog{err: errWalkTooSlow}
			delete(all.running, b)
		}
	}
}

// fail ends all walks with an error.
func (all *backlogs) fail(err error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for b := range all.running {
		*b = backlog{err: err}
	}
	clear(all.running)
}

// take removes and returns the writes up to a log index.
func (all *backlogs) take(b *backlog, logIndex uint64) ([]recordWrite, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	count := 0
	for count < len(b.writes) && b.writes[count].logIndex <= logIndex {
		b.bytes -= b.writes[count].bytes()
		count++
	}
	taken := b.writes[:count]
	b.writes = b.writes[count:]
	return taken, b.err
}
