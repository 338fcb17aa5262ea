package link

import (
	"sync"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// Progress shows other goroutines how far one call has come. The zero value is ready, and it is safe for concurrent use.
type Progress struct {
	mu sync.Mutex // guards what follows
	// queue is that in which the call waits for a new link, if it had to.
	queue *dialQueue
	// meter is that of the call's link, and base what it showed before the call.
	meter *flow.Meter
	base  uint64
}

// Moved returns about how many bytes the call has moved. It also creeps up while the calls before it get their links.
func (p *Progress) Moved() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.meter != nil:
		return max(p.meter.Moved(), p.base) - p.base
	case p.queue != nil:
		return p.queue.opened.Load() - p.base
	}
	return 0
}

func (p *Progress) await(queue *dialQueue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.meter = nil
	p.queue = queue
	p.base = queue.opened.Load()
}

func (p *Progress) follow(meter *flow.Meter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.meter = meter
	p.base = meter.Moved()
}
