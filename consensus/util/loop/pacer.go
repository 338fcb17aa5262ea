package loop

import (
	"context"
	"time"
)

const (
	// minStretch is the least work between two rests, since timers are too coarse for shorter ones.
	minStretch = 5 * time.Millisecond
	// maxStretch is the most work that counts for a rest. A longer step has mostly waited.
	maxStretch = 100 * time.Millisecond
)

// Pacer spreads out the steps of one goroutine's background work, so that clients don't notice it.
type Pacer struct {
	restFactor int
	resumed    time.Time
	// worked is the work before resumed.
	worked time.Duration
}

// NewPacer returns a pacer for work that begins now, and rests restFactor times as long as it runs.
func NewPacer(restFactor int) *Pacer {
	return &Pacer{restFactor: restFactor, resumed: time.Now()}
}

// Rest is called after each step, and sleeps if a rest is due. It returns an error only if ctx has ended.
func (p *Pacer) Rest(ctx context.Context) error {
	worked := time.Since(p.resumed)
	if worked < minStretch {
		return context.Cause(ctx)
	}
	p.worked += worked
	err := Sleep(ctx, time.Duration(p.restFactor)*min(worked, maxStretch))
	p.resumed = time.Now()
	return err
}

// Worked returns the time so far without the rests.
func (p *Pacer) Worked() time.Duration { return p.worked + time.Since(p.resumed) }
