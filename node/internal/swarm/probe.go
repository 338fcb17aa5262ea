package swarm

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

const (
	// A probe of the cluster ends probeTime after its first bytes. No probe reads more than maxProbeFrames.
	probeTime      = 400 * time.Millisecond
	maxProbeFrames = 64
)

// probe tries the sender that a download does not use, while the download goes on. It discards what it reads.
type probe struct {
	source *stream
	// It reads up to bytes, for up to duration after the sender has answered.
	bytes    uint64
	duration time.Duration
	// rate and complete are valid once ended is set.
	answered, ended atomic.Bool
	// rate is how many bytes a second the edge would get from this sender alone, and 0 after a failure.
	rate float64
	// complete says that all bytes have arrived in time.
	complete bool
}

func clusterProbe(g *guide) *probe {
	return &probe{source: &stream{store: g.store, grant: g.grant, probe: maxProbeFrames}, bytes: maxProbeFrames * frameBytes, duration: probeTime}
}

// parentProbe asks for the frames that have just come from the cluster. It is complete only if the parent has come as
// far, and sends faster than the cluster even on what that leaves of the edge's link.
func parentProbe(g *guide, clusterRate float64) *probe {
	end := max(1, g.offset.Load()/contentBytes)
	frames := min(end, maxProbeFrames, 1+uint64(clusterRate*sampleInterval.Seconds())/frameBytes)
	bytes := min(frames*frameBytes, g.grant.Size)
	return &probe{
		source:   &stream{store: g.store, grant: g.grant, from: *g.current.Load(), next: end - frames, probe: frames},
		bytes:    bytes,
		duration: time.Duration(float64(bytes) / clusterRate * float64(time.Second)),
	}
}

func (p *probe) run() {
	defer p.ended.Store(true)
	store := p.source.store
	ctx, cancel := context.WithTimeout(store.ctx, clusterPatience.First)
	defer cancel()
	p.source.ctx, p.source.cut = context.WithCancelCause(ctx)
	defer p.source.close()
	if p.source.connect() != nil {
		return
	}
	p.answered.Store(true)
	began := time.Now()
	before := store.received.Load()
	end := time.AfterFunc(p.duration, cancel)
	defer end.Stop()
	probed, err := io.CopyN(io.Discard, p.source.body, int64(p.bytes))
	beside := int64(store.received.Load() - before)
	took := max(time.Since(began), time.Microsecond)
	p.rate = float64(probed+beside) / took.Seconds()
	p.complete = err == nil && took <= p.duration
}
