package buffer

import (
	"io"
	"sync"
	"sync/atomic"
)

const (
	// aheadBytes is how much a ReadAhead takes from its source at once.
	aheadBytes = 256 << 10
	// maxAhead bounds those of a process that hold memory, since senders may stall. The others read as they are asked.
	maxAhead = 32
)

var (
	aheadMemory = sync.Pool{New: func() any { return new([aheadBytes]byte) }}
	aheadPlaces = make(chan struct{}, maxAhead)
)

// ReadAhead reads a connection in large pieces while much is coming. TLS asks for one record at a time, and net/http for
// the head of each chunk apart from its data. Each of those reads is a system call, and may have the kernel send an
// acknowledgement and wake the sender.
//
// Unlike a bufio.Reader it has no memory of its own, since most connections are idle. It borrows some after a read that
// got all that it asked for, until that is consumed. Only Release may be called during a Read.
type ReadAhead struct {
	source io.Reader
	// streaming is set if the source probably has more.
	streaming bool
	// unread is in memory, and err came with its last byte.
	memory *[aheadBytes]byte
	unread []byte
	err    error
	// placed is set while it counts among maxAhead.
	placed atomic.Bool
}

// NewReadAhead returns a reader of source.
func NewReadAhead(source io.Reader) *ReadAhead { return &ReadAhead{source: source} }

// Read implements io.Reader. It reads the source once at most, and repeats none of its errors: a deadline may be moved.
func (r *ReadAhead) Read(p []byte) (n int, err error) {
	if r.memory == nil {
		if !r.streaming || len(p) == 0 || len(p) >= aheadBytes || !r.takePlace() {
			n, err = r.source.Read(p)
			r.streaming = n > 0 && n == len(p)
			return n, err
		}
		r.memory = aheadMemory.Get().(*[aheadBytes]byte)
		n, r.err = r.source.Read(r.memory[:])
		r.unread, r.streaming = r.memory[:n], n == aheadBytes
	}
	n = copy(p, r.unread)
	if r.unread = r.unread[n:]; len(r.unread) > 0 {
		return n, nil
	}
	aheadMemory.Put(r.memory)
	r.Release()
	err, r.memory, r.unread, r.err = r.err, nil, nil, nil
	return n, err
}

func (r *ReadAhead) takePlace() bool {
	select {
	case aheadPlaces <- struct{}{}:
		r.placed.Store(true)
		return true
	default:
		return false
	}
}

// Release must be called after the source is closed, since bytes may be left that nobody will read.
func (r *ReadAhead) Release() {
	if r.placed.Swap(false) {
		<-aheadPlaces
	}
}
