package swarm

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// An edge does not know which blobs belong to one pull. So one delayAccount is for all of them, until the edge has
// fetched nothing for accountIdle, and for accountLife at most.
const (
	accountIdle = 10 * time.Second
	accountLife = 10 * time.Minute
)

// unknownAhead is for trackers of earlier releases, which don't say how long a chain is.
const unknownAhead = 1000

var errDetour = errors.New("the edge has waited too long for its neighbours")

// detours has an edge's downloads read from the cluster while their parents would delay them. They keep their places
// in their chains meanwhile, and go on feeding their children.
type detours struct {
	store *Store
	// trust is the account's verdict, and arrived counts the bytes since the last sample.
	trust   atomic.Int32
	arrived atomic.Int64

	mu      sync.Mutex // guards what follows
	guides  []*guide
	running bool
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
		d.trust.Store(int32(trustAll))
		return false
	}
	if s := d.sample(); s.cluster || s.neighbour {
		s.bytes = float64(d.arrived.Swap(0))
		account.add(s)
	}
	before := trust(d.trust.Swap(int32(account.trust())))
	if before != trustNone && account.trust() == trustNone {
		d.store.cfg.Log.Info().Stringer("waited", account.all.waited).Uint64("bytes", uint64(account.all.bytes)).
			Msg("reading from the cluster for as long as that is faster than the neighbours")
	}
	for _, g := range d.guides {
		if s := g.awaited.Load(); s != nil {
			g.cutIfOutdated(s)
		}
	}
	return true
}

// sample says what the downloads are waiting for. The caller holds the lock.
func (d *detours) sample() (s sample) {
	for _, g := range d.guides {
		awaited := g.awaited.Load()
		if awaited == nil {
			continue
		}
		s.streams++
		assigned := g.current.Load()
		if assigned.Parent.ID != "" && !assigned.Compare {
			s.ahead = max(s.ahead, cmp.Or(assigned.Ahead, unknownAhead))
			s.minRate = max(s.minRate, float64(assigned.MinRate))
			s.bestRate = max(s.bestRate, float64(assigned.BestRate))
		}
		if !awaited.isFromNeighbour() {
			s.cluster = true
			continue
		}
		s.neighbour = true
		s.heldUp = s.heldUp || awaited.isHeldUp()
		s.inChain = s.inChain || !assigned.Compare
	}
	return s
}
