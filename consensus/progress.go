package consensus

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// progress is the log index up to which the local state machine has applied the log. The library's AppliedIndex counts
// entries when they are handed over, not when they are applied.
type progress struct {
	applied atomic.Uint64
	changed loop.Signal
}

// advance publishes that the state is applied up to a log index. Calls must not overlap.
func (p *progress) advance(logIndex uint64) {
	if logIndex > p.index() {
		p.applied.Store(logIndex)
		p.changed.Raise()
	}
}

func (p *progress) index() uint64 { return p.applied.Load() }

// wait returns once the state is applied up to a log index.
func (p *progress) wait(ctx context.Context, logIndex uint64) error {
	for {
		changed := p.changed.Next()
		applied := p.index()
		if applied >= logIndex {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for log index %d, applied is %d: %w", logIndex, applied, context.Cause(ctx))
		}
	}
}
