package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Only the time counts in which the node has asked: after a slow start it has not lost its quorum.
func TestUnansweredOnlyWhileAsking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quorum := make(chan struct{})
		r := &readiness{readIndex: func(ctx context.Context) error {
			select {
			case <-quorum:
			case <-ctx.Done():
			}
			return ctx.Err()
		}}
		after := func(d time.Duration, want bool) {
			t.Helper()
			time.Sleep(d)
			if r.isUnanswered() != want {
				t.Errorf("%v later: unanswered is %v", d, !want)
			}
		}
		after(time.Hour, false)
		go func() { _ = r.Run(t.Context()) }()
		after(cutOffAfter, false)
		after(readinessGrace-time.Second, true) // early in the second attempt
		close(quorum)
		after(time.Millisecond, false)
	})
}
