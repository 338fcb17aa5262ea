package limit

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// TestClientLimit: a client at its limit waits, others do not, and in the end nothing is remembered.
func TestClientLimit(t *testing.T) {
	l := NewClients(2, time.Minute, testMetrics())
	here, there := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	var leave []func()
	for range 2 {
		one, err := l.Enter(t.Context(), here)
		if err != nil {
			t.Fatal(err)
		}
		leave = append(leave, one)
	}
	other, err := l.Enter(t.Context(), there)
	if err != nil {
		t.Fatal(err)
	}
	other()
	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	var entered atomic.Int64
	for range 3 {
		waiting.Go(func() {
			one, err := l.Enter(ctx, here)
			if err == nil {
				entered.Add(1)
				one()
			} else if !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
	}
	waits := func() int64 {
		l.mu.Lock()
		defer l.mu.Unlock()
		return waitingAt(l.clients[Prefix(here)].turns)
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return waits() == 3 })
	if entered.Load() != 0 {
		t.Error("more than two run at once")
	}
	leave[0]()
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return entered.Load() == 3 })
	cancel()
	waiting.Wait()
	leave[1]()
	if len(l.clients) != 0 {
		t.Errorf("%d clients are remembered", len(l.clients))
	}
}
