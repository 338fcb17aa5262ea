package swarm

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/node/edge/chain"
)

// An edge does not know which blobs belong to one pull. So one delayAccount is for all of them, until the edge has
// fetched nothing for accountIdle, and for accountLife at most.
const (
	accountIdle = 10 * time.Second
	accountLife = 10 * time.Minute
)

// unknownPosition is for trackers of earlier releases, which name none.
var unknownPosition = chain.Position{Ahead: 1000, BestRate: math.MaxUint64}

var errDetour = errors.New("the edge has waited too long for its neighbours")

// detours has an edge's downloads read from the cluster while their parents would delay them. They keep their places
// in their chains meanwhile, and go on feeding their children.
type detours struct {
	store *Store
	// trust is the account's verdict. arrived counts the bytes and pauses each markPause since the last sample.
	trust           atomic.Int32
	arrived, pauses atomic.Int64

	mu      sync.Mutex // guards what follows
	guides  []*guide
	running bool
	// probe is nil unless one is under way.
	probe *probe
	// lastLeft is when a guide was last removed.
	lastLeft time.Time
}

// add is called only by downloads, so the store is still waiting for its work.
func (d *detours) add(g *guide) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.guides = append(d.guides, g)
	if !d.running {
		d.running = true
		d.arrived.Store(0)
		d.pauses.Store(0)
		d.store.work.Go(d.run)
	}
}

func (d *detours) remove(g *guide) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.guides = slices.DeleteFunc(d.guides, func(other *guide) bool { return other == g })
	d.lastLeft = time.Now()
}

// run keeps the account. It counts samples and not the time, so no neighbour is blamed while this process does not run.
func (d *detours) run() {
	var account delayAccount
	samples := time.Tick(sampleInterval)
	renewals := time.Tick(accountLife)
	for {
		select {
		case <-d.store.ctx.Done():
			return
		case <-renewals:
			account = delayAccount{}
		case <-samples:
			if !d.step(&account) {
				return
			}
		}
	}
}

// step takes a sample, and cuts the streams that have the wrong sender. It reports whether the account goes on.
func (d *detours) step(account *delayAccount) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.guides) == 0 && time.Since(d.lastLeft) >= accountIdle {
		d.running = false
		d.probe = nil
		d.trust.Store(int32(trustAll))
		return false
	}
	if s := d.sample(); s.streams > 0 {
		s.bytes = float64(d.arrived.Swap(0))
		s.paused = time.Duration(d.pauses.Swap(0)) * pauseUnit
		s.parentIsFaster = d.finishProbe(account)
		account.add(s)
		d.startProbe(account)
	}
	before := trust(d.trust.Swap(int32(account.trust)))
	if before != trustNone && account.trust == trustNone {
		d.store.cfg.Log.Info().Stringer("waited", account.neighbours.waited).Uint64("bytes", uint64(account.neighbours.bytes)).
			Uint64("cluster_bytes_per_second", uint64(account.clusterRate)).
			Msg("reading from the cluster for as long as that is faster than the neighbours")
	}
	for _, g := range d.guides {
		if s := g.awaited.Load(); s != nil {
			g.cutIfOutdated(s)
		}
	}
	return true
}

// finishProbe takes the result of a probe that has ended. The caller holds the lock.
func (d *detours) finishProbe(account *delayAccount) (parentIsFaster bool) {
	p := d.probe
	if p == nil || !p.ended.Load() {
		return false
	}
	d.probe = nil
	if p.source.isFromNeighbour() {
		return p.complete
	}
	account.clusterRate = cmp.Or(p.rate, account.clusterRate)
	return false
}

// startProbe starts a probe if one is due. The caller holds the lock, and there is a guide.
func (d *detours) startProbe(account *delayAccount) {
	answering := slices.IndexFunc(d.guides, (*guide).hasAnsweringParent)
	switch {
	case d.probe != nil:
		return
	case account.trust != trustNone && account.takeClusterProbe(account.behind() < 0):
		d.probe = clusterProbe(d.guides[0])
	case account.trust == trustNone && answering >= 0 && account.takeParentProbe():
		d.probe = parentProbe(d.guides[answering], account.clusterRate)
	default:
		return
	}
	d.store.work.Go(d.probe.run)
}

// sample says what the downloads are waiting for. The caller holds the lock.
func (d *detours) sample() (s sample) {
	s.clusterSilent = d.probe != nil && !d.probe.source.isFromNeighbour() && !d.probe.answered.Load()
	for _, g := range d.guides {
		awaited := g.awaited.Load()
		if awaited == nil {
			continue
		}
		s.streams++
		s.missing += float64(g.grant.Size - g.offset.Load())
		s.neighbour = s.neighbour || awaited.isFromNeighbour()
		s.parentSilent = s.parentSilent || awaited.isParentSilent()
		s.heldUp = s.heldUp || awaited.isHeldUp()
		if assigned := g.current.Load(); assigned.Parent.ID != "" {
			position := cmp.Or(assigned.Position, unknownPosition)
			s.ahead = max(s.ahead, position.Ahead)
			s.bestRate = max(s.bestRate, float64(position.BestRate))
		}
	}
	return s
}
