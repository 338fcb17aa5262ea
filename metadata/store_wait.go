package metadata

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// PollIf is loop.Poll for a duty that has work only in some states. Until needed says so, it sleeps on and wakes only when this node's
// state changes. needed must depend on nothing else.
func (s *Store) PollIf(ctx context.Context, pause time.Duration, needed func() bool) error {
	for loop.Poll(ctx, pause) == nil {
		advanced := s.machine.advanced.Next()
		if needed() {
			return nil
		}
		select {
		case <-advanced:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}
