package swarm

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// Blobs below minSharedBytes come from the cluster, for which a report would be about as much work.
	minSharedBytes = 128 << 10
	// An edge that needs a parent tries trackAttempts times to reach the tracker, and then reads from the cluster.
	trackAttempts = 3
	trackTimeout  = 5 * time.Second
	// minInterval is the shortest time between regular reports, and over which a rate is measured.
	minInterval = time.Second
	// A blob that is in use is offered again after offerInterval, since trackers forget. The store remembers maxOffered.
	offerInterval = 10 * time.Minute
	maxOffered    = 1024
)

// guide reports a feed's progress to the tracker, and knows whom it should read from.
type guide struct {
	store  *Store
	grant  edgewire.Grant
	offset atomic.Uint64
	// ctx is nil until the guide has joined its swarm. It ends all reports, and work waits for them.
	ctx  context.Context
	stop context.CancelFunc
	work sync.WaitGroup
	// awaitsTracker is set while the feed waits to be told its parent.
	awaitsTracker atomic.Bool
	// awaited is the stream from which the feed needs a frame, or that has just failed. It is nil between reads.
	awaited atomic.Pointer[stream]
	// answering has the chain.Parent that has last sent a frame or answered a greeting.
	answering atomic.Value
	// laggard has the chain.Parent that is too slow by its pace, which the lock of the detours guards.
	laggard atomic.Value
	pace    parentPace
	// current is the tracker's last answer, and the cluster while the feed has no parent.
	current atomic.Pointer[Assignment]

	// urgent has an element if the next report should not wait for its time.
	urgent chan struct{}

	// reporting has an element during a report, so that answers take effect in order. It guards what follows.
	reporting chan struct{}
	// rate is what the edge has last reported. It was measured when the store's count was received.
	rate, received uint64
	measured       time.Time
}

// shares reports whether the edge exchanges a blob with its neighbours.
func (s *Store) shares(grant edgewire.Grant) bool {
	return s.cfg.Listener != nil && grant.Signed != "" && grant.Size >= minSharedBytes
}

// advance records which frame the feed needs. The first call joins the swarm.
func (g *guide) advance(ctx context.Context, index uint64) {
	g.offset.Store(index * contentBytes)
	if g.ctx == nil {
		g.ctx, g.stop = context.WithCancel(ctx)
		g.received = g.store.received.Load()
		g.measured = time.Now()
		answered := g.ask(chain.Parent{}, "")
		g.store.detours.add(g)
		g.work.Go(func() {
			<-answered
			g.run(g.ctx)
		})
		g.await(answered)
	}
}

// await has the feed wait for the tracker's answer, for as long as the delay account allows.
func (g *guide) await(answered <-chan struct{}) {
	g.awaitsTracker.Store(true)
	defer g.awaitsTracker.Store(false)
	for trust(g.store.detours.trust.Load()) != trustNone {
		select {
		case <-answered:
			return
		case <-time.After(sampleInterval):
		}
	}
}

// sender returns whom the feed should read from: its parent, or the cluster if that is not trusted.
func (g *guide) sender() Assignment {
	assigned := *g.current.Load()
	if assigned.Parent.ID != "" && g.laggard.Load() == assigned.Parent {
		return Assignment{}
	}
	level := trust(g.store.detours.trust.Load())
	if level == trustAll || level == trustAnswering && g.answering.Load() == assigned.Parent {
		return assigned
	}
	return Assignment{}
}

func (g *guide) hasAnsweringParent() bool {
	parent := g.current.Load().Parent
	return parent.ID != "" && g.answering.Load() == parent
}

// cutIfOutdated ends a stream that has another sender than the feed should have.
func (g *guide) cutIfOutdated(s *stream) {
	if s.isParentSilent() {
		g.answering.Store(chain.Parent{})
	}
	switch s.from.Parent {
	case g.sender().Parent:
	case g.current.Load().Parent:
		s.cut(errDetour)
	default:
		s.cut(errReassigned)
	}
}

// checkParent finds out during a detour whether the parent answers, so that no client waits for that.
func (g *guide) checkParent(ctx context.Context) {
	parent := g.current.Load().Parent
	if g.sender().Parent == parent || g.answering.Load() == parent {
		return
	}
	if err := g.store.greet(ctx, parent); err == nil {
		g.answering.Store(parent)
	} else if ctx.Err() == nil {
		g.store.noteUnreachable(parent)
		<-g.replace(parent, err)
	}
}

// replace asks for another parent in place of one that has failed.
func (g *guide) replace(parent chain.Parent, why error) (answered <-chan struct{}) {
	if !errors.Is(why, errOtherEdge) {
		g.store.replaced.Add(1)
		g.store.cfg.Log.Warn().Err(why).Str("blob", g.grant.Digest).Str("neighbour", parent.Address).Msg("replacing a neighbour")
	}
	fault := chain.Gone
	if errors.Is(why, errWrong) {
		fault = chain.Wrong
	}
	return g.ask(parent, fault)
}

// ask gets a parent for a feed that has none, or whose parent has failed. Without a fault, it renews the ticket.
func (g *guide) ask(parent chain.Parent, fault chain.Fault) <-chan struct{} {
	answered := make(chan struct{})
	g.current.Store(&Assignment{})
	g.work.Go(func() {
		defer close(answered)
		g.reporting <- struct{}{}
		defer func() { <-g.reporting }()
		next, _ := g.store.track(g.ctx, g.grant, g.report(parent, fault)) // Without an answer, that is the cluster.
		g.current.Store(&next)
	})
	return answered
}

// run reports regularly. While no tracker answers, the stream goes on.
func (g *guide) run(ctx context.Context) {
	pause := minInterval
	g.checkParent(ctx)
	for g.awaitReport(ctx, pause) {
		g.reporting <- struct{}{}
		if next, err := g.store.track(ctx, g.grant, g.report(g.current.Load().Parent, "")); err == nil || isRefusal(err) {
			g.current.Store(&next) // After a refusal the feed turns to the cluster, which refuses it too.
			pause = max(minInterval, time.Duration(next.IntervalMS)*time.Millisecond)
		}
		<-g.reporting
		g.checkParent(ctx)
	}
}

// awaitReport waits until a report is due, and reports whether the guide goes on.
func (g *guide) awaitReport(ctx context.Context, pause time.Duration) bool {
	await.Signal(ctx, g.urgent, pause)
	return ctx.Err() == nil
}

func (g *guide) reportSoon() { loop.Nudge(g.urgent) }

// report returns the next report. The caller has filled reporting.
func (g *guide) report(parent chain.Parent, fault chain.Fault) chain.Report {
	if since := time.Since(g.measured); since >= minInterval {
		received := g.store.received.Load()
		g.rate = uint64(float64(received-g.received) / since.Seconds())
		g.received = received
		g.measured = time.Now()
	}
	return chain.Report{
		Offset: g.offset.Load(), Size: g.grant.Size, Rate: g.rate, ClusterRate: g.store.detours.measured.Load(),
		Parent: parent, Fault: fault,
	}
}

func (g *guide) close() {
	if g.stop != nil {
		g.store.detours.remove(g)
		g.stop()
		g.work.Wait()
	}
}

// track sends a report to the tracker.
func (s *Store) track(ctx context.Context, grant edgewire.Grant, r chain.Report) (Assignment, error) {
	r.Zone, r.Address = s.cfg.Zone, *s.address.Load()
	for attempt := 1; ; attempt++ {
		var a Assignment
		asking, cancel := context.WithTimeout(ctx, trackTimeout)
		err := s.cfg.Client.Call(asking, PathTrack, Progress{grant.Signed, r}, &a)
		cancel()
		switch {
		case err == nil:
			return a, nil
		case attempt == trackAttempts:
			s.cfg.Log.Warn().Err(err).Str("blob", grant.Digest).Msg("cannot ask the cluster for a neighbour")
			return Assignment{}, err
		case isRefusal(err), loop.Sleep(ctx, retryPause.After(attempt)) != nil:
			return Assignment{}, err
		}
	}
}

// offer tells the tracker in the background that a blob is here, if all of it is, unless the tracker knows.
func (s *Store) offer(grant edgewire.Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, _ := s.offered.Get(grant.Digest)
	if time.Since(last) < offerInterval || !s.shares(grant) || !s.cache.Has(grant.Digest) || s.ctx.Err() != nil {
		return
	}
	s.offered.Add(grant.Digest, time.Now())
	s.work.Go(func() {
		_, _ = s.track(s.ctx, grant, chain.Report{Offset: grant.Size, Done: true}) // Without it, others have one parent less.
	})
}
