package limit

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// errBusy is the error of limits in tests.
var errBusy = errors.New("busy")

func testMetrics() Metrics {
	return Metrics{InUse: prometheus.NewGauge(prometheus.GaugeOpts{}), Refused: prometheus.NewCounter(prometheus.CounterOpts{})}
}

func TestLimiterQueue(t *testing.T) {
	ctx := context.Background()
	m := testMetrics()
	l := New(1, time.Hour, errBusy, m)
	release, err := l.Acquire(ctx, 5) // more than the limit counts as all of it
	if err != nil {
		t.Fatal(err)
	}
	waiting, cancel := context.WithCancel(ctx)
	results := make(chan error)
	for range waitingPerSlot {
		go func() { _, err := l.Acquire(waiting, 1); results <- err }()
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return waitingAt(l) == waitingPerSlot })
	if _, err := l.Acquire(ctx, 1); !errors.Is(err, errBusy) {
		t.Errorf("with a full queue: %v", err)
	}
	cancel()
	for range waitingPerSlot {
		if err := <-results; !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled: %v", err)
		}
	}
	release()
	release, err = l.Acquire(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	release()
}

func waitingAt(l *Limiter) int64 {
	_, waiting := l.slots.Load()
	return waiting
}
