package flow

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// loadMemory is the time over which the clients' load is averaged.
const loadMemory = 2 * time.Second

// load is the bytes per second of a group of connections. Safe for concurrent use.
type load struct {
	// fresh counts the bytes since the last look.
	fresh atomic.Int64

	mu             sync.Mutex // guards what follows
	looked         time.Time
	bytesPerSecond float64
}

func (l *load) look() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if elapsed := time.Since(l.looked).Seconds(); elapsed > 0 {
		kept := math.Exp(-elapsed / loadMemory.Seconds())
		l.bytesPerSecond = kept*l.bytesPerSecond + (1-kept)*float64(l.fresh.Swap(0))/elapsed
		l.looked = time.Now()
	}
	return uint64(l.bytesPerSecond)
}

// ClientLoad returns how many bytes clients have lately sent and received in a second.
func (p *Pacer) ClientLoad() uint64 { return p.clientLoad.look() }

// noteLoad counts bytes that a connection has sent or received.
func (p *Pacer) noteLoad(c *Conn, bytes int) {
	if c.lane == p.clients {
		p.clientLoad.fresh.Add(int64(bytes))
	}
}
