package swarm

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// An edge does not know which blobs belong to one pull. So one delayAccount is for all of them, until the edge has
// fetched nothing for accountIdle. It is renewed after each accountLife. A lead ends after leadIdle, since it is of no
// use to the next pull.
const (
	leadIdle    = time.Second
	accountIdle = 10 * time.Second
	accountLife = 10 * time.Minute
)

var errDetour = errors.New("the edge has waited too long for its neighbours")

// detours has an edge's downloads read from the cluster while their parents would delay them. They keep their places
// in their chains meanwhile, and go on feeding their children.
type detours struct {
	store *Store
	// trust is the account's verdict. The others count bytes, and each markPause, since the last sample.
	trust                      atomic.Int32
	arrived, discarded, pauses atomic.Int64
	// begun counts the detours, and measured is the account's own measurement of the cluster's rate.
	begun, measured atomic.Uint64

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
		d.discarded.Store(0)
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
			account.renew()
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
		d.measured.Store(0)
		return false
	}
	if len(d.guides) == 0 && time.Since(d.lastLeft) >= leadIdle {
		account.dropLead()
	}
	if s := d.sample(); s.streams > 0 {
		s.bytes = float64(d.arrived.Swap(0))
		s.discarded = float64(d.discarded.Swap(0))
		s.paused = time.Duration(d.pauses.Swap(0)) * pauseUnit
		s.parentIsFaster = d.finishProbe(account)
		account.add(s)
		d.startProbe(account, s)
	}
	d.publish(account)
	for _, g := range d.guides {
		d.watchPace(g, account)
		if s := g.awaited.Load(); s != nil {
			s.quiet.Add(1)
			g.cutIfOutdated(s)
		}
	}
	return true
}

// publish makes the account's verdict known to the downloads, and to the operator. The caller holds the lock.
func (d *detours) publish(account *delayAccount) {
	d.measured.Store(uint64(account.measured))
	before := trust(d.trust.Swap(int32(account.trust)))
	if (before == trustNone) == (account.trust == trustNone) {
		return
	}
	message := "reading from the neighbours again"
	if account.trust == trustNone {
		d.begun.Add(1)
		message = "reading from the cluster for as long as that is faster than the neighbours"
	}
	var parents []string
	for _, g := range d.guides {
		if address := g.current.Load().Parent.Address; address != "" && !slices.Contains(parents, address) {
			parents = append(parents, address)
		}
	}
	d.store.cfg.Log.Info().
		Strs("neighbours", parents).
		Uint64("neighbour_bytes_per_second", uint64(account.neighbours.rate())).
		Uint64("cluster_bytes_per_second", uint64(account.clusterRate())).
		Msg(message)
}

// finishProbe takes the result of a probe that has ended. The caller holds the lock.
func (d *detours) finishProbe(account *delayAccount) (parentIsFaster bool) {
	p := d.probe
	if p == nil || !p.ended.Load() {
		return false
	}
	d.probe = nil
	account.noteProbe(p.clusterRate)
	if p.ofCluster {
		d.measured.Store(uint64(account.measured))
		for _, g := range d.guides {
			g.reportSoon()
		}
	}
	return p.parentIsFaster
}

// startProbe starts a probe if one is due. The caller holds the lock, and there is a guide.
func (d *detours) startProbe(account *delayAccount, s sample) {
	if d.probe != nil {
		return
	}
	answering := slices.IndexFunc(d.guides, (*guide).hasAnsweringParent)
	g := d.guides[max(0, answering)]
	clusterRate := account.clusterRate()
	p := &probe{}
	switch {
	case account.trust != trustNone && account.takeClusterProbe(len(d.guides), account.patience(s)):
		p.ofCluster = true
		downloads := account.connections
		d.store.work.Go(func() { p.measureCluster(g, downloads) })
	case account.mayRetry() && answering >= 0 && account.parentProbes.take():
		d.store.work.Go(func() { p.raceParent(g, clusterRate) })
	default:
		return
	}
	d.probe = p
}

// sample says what the downloads are waiting for. The caller holds the lock.
func (d *detours) sample() (s sample) {
	s.probesCluster = d.probe != nil && d.probe.ofCluster
	s.clusterSilent = s.probesCluster && d.probe.clusterSilent.Load()
	for _, g := range d.guides {
		s.addDownload(g)
	}
	return s
}
