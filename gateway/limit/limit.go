// Package limit limits concurrency, and the rate and number of requests of each client.
package limit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// Limiter is a share.Pool with a limited queue and waiting time.
type Limiter struct {
	size  int64
	slots *share.Pool
	// MaxWaiting is how many requests may wait. Beyond that, those of the party with the most are refused.
	MaxWaiting int64
	wait       time.Duration
	// refusal is the error after waiting in vain.
	refusal error
	metrics Metrics
}

// waitingPerSlot limits the queue of a limit on requests. If slots are bytes, the queue never fills, but the number of
// requests is limited elsewhere.
const waitingPerSlot = 4

// Metrics are the metrics of one limit. A Limiter also takes the zero value, for none.
type Metrics struct {
	InUse   prometheus.Gauge
	Refused prometheus.Counter
}

// New returns a limit of size slots. refusal is the error after waiting in vain.
func New(size int64, wait time.Duration, refusal error, m Metrics) *Limiter {
	return NewNamed("", size, wait, refusal, m)
}

// NewNamed is New for a limit that the status names when it is under pressure: see share.NewPool.
func NewNamed(name string, size int64, wait time.Duration, refusal error, m Metrics) *Limiter {
	if m.InUse == nil {
		m = Metrics{prometheus.NewGauge(prometheus.GaugeOpts{}), prometheus.NewCounter(prometheus.CounterOpts{})}
	}
	return &Limiter{
		size: size, slots: share.NewPool(name, size), MaxWaiting: waitingPerSlot * size,
		wait: wait, refusal: refusal, metrics: m,
	}
}

// Busy returns the refusal of a limit; bound formats the limit with its unit.
func Busy(cause error, bound string, most any) error {
	return refusal.New(cause, fmt.Sprintf("this node is at its limit of "+bound+" at once: try again", most), nil)
}

// Acquire takes n slots for the party of ctx. It fails with the limit's refusal if that takes too long, or with
// the context's error. The caller must call release once.
func (l *Limiter) Acquire(ctx context.Context, n int64) (release func(), err error) {
	n = min(n, l.size)
	grant, err := l.await(ctx, n)
	if err != nil {
		return nil, err
	}
	l.metrics.InUse.Add(float64(n))
	return func() {
		l.metrics.InUse.Sub(float64(n))
		grant.Release()
	}, nil
}

// Taken returns the share of slots in use, up to 1.
func (l *Limiter) Taken() float64 {
	taken, _ := l.slots.Load()
	return min(1, float64(taken)/float64(l.size))
}

func (l *Limiter) await(ctx context.Context, n int64) (share.Grant, error) {
	if grant, ok := l.slots.TryAcquire(ctx, n); ok {
		return grant, nil
	}
	waiting, cancel := context.WithTimeout(ctx, l.wait)
	defer cancel()
	grant, err := l.slots.AcquireWithin(waiting, n, l.MaxWaiting)
	switch {
	case err == nil:
		return grant, nil
	case ctx.Err() != nil:
		return grant, fmt.Errorf("wait for a turn: %w", ctx.Err())
	}
	l.metrics.Refused.Inc()
	if errors.Is(err, share.ErrQueueFull) {
		return grant, fmt.Errorf("wait for a turn: %w: %w", err, l.refusal)
	}
	return grant, fmt.Errorf("wait %s for a turn: %w", l.wait, l.refusal)
}
