package swarm

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A probe of the cluster ends probeTime after its first bytes. No probe reads more than maxProbeFrames.
	probeTime      = 400 * time.Millisecond
	maxProbeFrames = 64
)

// probe tries the sender that the downloads don't use, while they go on. It discards what it reads.
type probe struct {
	// clusterSilent is set while it waits for the cluster's answer. The results are valid once it has ended.
	clusterSilent, ended atomic.Bool
	// clusterRate estimates how many bytes a second the edge would get from the cluster, and is 0 after a failure.
	clusterRate    float64
	parentIsFaster bool
}

// measureCluster uses a connection for each download, since a distance or a proxy may limit each by itself.
func (p *probe) measureCluster(g *guide, downloads int) {
	defer p.ended.Store(true)
	ctx, cancel := context.WithTimeout(g.store.ctx, clusterPatience.First)
	defer cancel()
	var began time.Time
	var before uint64
	p.clusterSilent.Store(true)
	begin := sync.OnceFunc(func() {
		p.clusterSilent.Store(false)
		began = time.Now()
		before = g.store.received.Load()
		time.AfterFunc(probeTime, cancel) // All end together: a cut connection's last bytes fill the link uncounted.
	})
	var probed atomic.Uint64
	var connections sync.WaitGroup
	for range downloads {
		connections.Go(func() {
			source := &stream{store: g.store, grant: g.grant, probe: uint64(max(1, maxProbeFrames/downloads))}
			source.ctx, source.cut = context.WithCancelCause(ctx)
			defer source.close()
			if source.connect() == nil {
				begin()
				bytes, _ := io.CopyN(io.Discard, source.body, int64(source.probe*frameBytes)) // They count however it ends.
				probed.Add(uint64(bytes))
			}
		})
	}
	connections.Wait()
	if probed.Load() > 0 {
		beside := g.store.received.Load() - before // These bytes may have filled the edge's link.
		took := max(time.Since(began), time.Microsecond)
		p.clusterRate = float64(probed.Load()+beside) / took.Seconds()
	}
}

// raceParent asks for the frames that have just come from the cluster. The parent wins only if it has come as far, and
// is faster than the cluster even on what that leaves of the edge's link.
func (p *probe) raceParent(g *guide, clusterRate float64) {
	defer p.ended.Store(true)
	end := max(1, g.offset.Load()/contentBytes)
	frames := min(end, maxProbeFrames, 1+uint64(clusterRate*sampleInterval.Seconds())/frameBytes)
	bytes := min(frames*frameBytes, g.grant.Size)
	seconds := min(float64(bytes)/clusterRate, clusterPatience.First.Seconds())
	ctx, cancel := context.WithTimeout(g.store.ctx, time.Duration(seconds*float64(time.Second)))
	defer cancel()
	source := &stream{store: g.store, grant: g.grant, from: *g.current.Load(), next: end - frames, probe: frames}
	source.ctx, source.cut = context.WithCancelCause(ctx)
	defer source.close()
	if source.isFromNeighbour() && source.connect() == nil {
		_, err := io.CopyN(io.Discard, source.body, int64(bytes))
		p.parentIsFaster = err == nil
	}
}
