package login

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/limit"
)

// newTestHasher returns one that does not equalize the cost of hashes.
func newTestHasher() *Hasher {
	h := newHasher(testMetrics(), time.Now)
	h.Spend = func(int) {}
	return h
}

// TestConcurrentHashesAreShared blocks the first hash until all others wait for it.
func TestConcurrentHashesAreShared(t *testing.T) {
	h := newTestHasher()
	var count atomic.Int64
	release := make(chan struct{})
	h.Check = func([]byte, string) bool {
		count.Add(1)
		<-release
		return true
	}
	const waiters = 16
	var arrived atomic.Int64
	var running sync.WaitGroup
	for range waiters {
		running.Go(func() {
			arrived.Add(1)
			if right, err := h.verify(t.Context(), "alice", []byte("hash"), "password"); !right || err != nil {
				t.Errorf("%t, %v", right, err)
			}
		})
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return arrived.Load() == waiters && count.Load() == 1 })
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := h.verify(gone, "alice", []byte("hash"), "password"); !errors.Is(err, context.Canceled) {
		t.Errorf("a client that is gone: %v", err)
	}
	close(release)
	running.Wait()
	if n := count.Load(); n > 2 { // whoever arrived but has not asked yet may start another
		t.Errorf("%d hashes", n)
	}
}

// TestHashesAreBounded fills the queue: further logins are refused at once.
func TestHashesAreBounded(t *testing.T) {
	h := newTestHasher()
	h.running = limit.New(1, time.Minute, ErrBusy, testMetrics())
	h.running.MaxWaiting = 2
	release := make(chan struct{})
	var atOnce, most atomic.Int64
	h.Check = func([]byte, string) bool {
		most.Store(max(most.Load(), atOnce.Add(1)))
		<-release
		atOnce.Add(-1)
		return true
	}
	var busy, right atomic.Int64
	var running sync.WaitGroup
	for i := range 10 {
		running.Go(func() {
			switch fits, err := h.verify(context.Background(), "alice", []byte{byte(i)}, "password"); {
			case errors.Is(err, ErrBusy):
				busy.Add(1)
			case err == nil && fits:
				right.Add(1)
			default:
				t.Errorf("%t, %v", fits, err)
			}
		})
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return busy.Load() == 7 })
	close(release)
	running.Wait()
	if right.Load() != 3 || most.Load() != 1 {
		t.Errorf("%d were answered, %d at once", right.Load(), most.Load())
	}
}
