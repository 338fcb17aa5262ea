package swarm

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A probe of the cluster measures for probeTime, once each connection has brought warmUpBytes on average or maxWarmUp
	// has passed. Before that, TCP is starting, and a node may keep all but the first bytes waiting behind slow clients.
	probeTime   = 400 * time.Millisecond
	warmUpBytes = 16 << 10
	maxWarmUp   = time.Second
	// probeMargin makes up for handshakes, and for the bytes that are under way at its end.
	probeMargin = 1.05
	// No probe reads more than maxProbeFrames.
	maxProbeFrames = 64
)

// probe tries the sender that the downloads don't use, while they go on. It discards what it reads.
type probe struct {
	ofCluster bool
	// clusterSilent is set until it begins to measure. The results are valid once it has ended.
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
	var probed atomic.Uint64
	received := func() uint64 { return probed.Load() + g.store.received.Load() } // The downloads may fill the edge's link.
	var began time.Time
	var before uint64
	p.clusterSilent.Store(true)
	begin := sync.OnceFunc(func() {
		began = time.Now()
		before = received()
		p.clusterSilent.Store(false)
		time.AfterFunc(probeTime, cancel) // All end together: a cut connection's last bytes fill the link uncounted.
	})
	limitWarmUp := sync.OnceFunc(func() { time.AfterFunc(maxWarmUp, begin) })
	count := func(bytes int) {
		limitWarmUp()
		if probed.Add(uint64(bytes)) >= uint64(downloads*warmUpBytes) {
			begin()
		}
	}
	var connections sync.WaitGroup
	for range downloads {
		connections.Go(func() { readFiller(ctx, g, max(1, maxProbeFrames/downloads), count) })
	}
	connections.Wait()
	if !p.clusterSilent.Load() {
		took := max(time.Since(began), time.Microsecond)
		least := readBytes / probeTime.Seconds() // So much may have arrived in a TLS record that is not complete.
		p.clusterRate = max(least, probeMargin*float64(received()-before)/took.Seconds())
	}
}

// readFiller asks the cluster for so many frames, and counts their bytes as they arrive, however the stream ends.
func readFiller(ctx context.Context, g *guide, frames int, count func(bytes int)) {
	source := &stream{store: g.store, grant: g.grant, probe: uint64(frames)}
	source.ctx, source.cut = context.WithCancelCause(ctx)
	defer source.close()
	buffer := make([]byte, readBytes/2)
	err := source.connect()
	for left := frames * frameBytes; err == nil && left > 0; {
		var n int
		n, err = source.body.Read(buffer)
		count(n)
		left -= n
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
