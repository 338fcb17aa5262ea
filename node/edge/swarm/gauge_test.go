package swarm

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// A node may stall for a moment. A measurement at that time must not excuse slow neighbours.
func TestAStallOfTheClusterIsNotTakenForItsRate(t *testing.T) {
	needtest.Slow(t, "it makes dozens of pulls")
	const size = 8 * mib
	for name, slowDown := range map[string]func(r *rig, parent *Store, g edgewire.Grant, rate int){
		"sends": func(r *rig, parent *Store, g edgewire.Grant, rate int) {
			r.must(r.pull(parent, g))
			r.links.limit(parent.cfg.Address, rate, 0)
		},
		"receives": func(r *rig, parent *Store, g edgewire.Grant, rate int) {
			r.links.limit(parent.cfg.Address, 0, rate)
			go func() { _ = r.pull(parent, g) }() // It ends with the test.
		},
	} {
		for _, percent := range []int{10, 55} {
			for _, stall := range []time.Duration{600 * time.Millisecond, 2 * time.Second} {
				for at := 300 * time.Millisecond; at < 4*time.Second; at += 400 * time.Millisecond {
					nettest.Subtest(t, fmt.Sprint("parent ", name, " ", percent, " percent, stall of ", stall, " after ", at), func(t *testing.T) {
						r := newRig(t)
						parent, s, g := r.edge(roomy), r.edge(roomy), r.blob(size)
						slowDown(r, parent, g, remoteRate*percent/100)
						synctest.Wait()
						r.links.limit(s.cfg.Address, 0, remoteRate)
						time.AfterFunc(at, func() { r.links.limit(r.cluster, remoteRate/20, 0) })
						time.AfterFunc(at+stall, func() { r.links.limit(r.cluster, 0, 0) })
						began := time.Now()
						r.must(r.pull(s, g))
						delay := time.Since(began) - stall - size*time.Second/remoteRate
						if delay > promisedDelay || s.Stats().FromCluster == size && s.Stats().Detours == 0 {
							t.Errorf("the parent costs %s, and the edge says %+v", delay, s.Stats())
						}
					})
				}
			}
		}
	}
}

func TestAProbeWaitsUntilTheClusterSends(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		r.links.limit(r.cluster, hostRate/50, 0)
		time.AfterFunc(maxWarmUp/2, func() { r.links.limit(r.cluster, hostRate, 0) })
		var p probe
		p.measureCluster(&guide{store: r.edge(roomy), grant: r.blob(mib)}, usualDownloads)
		if share := p.clusterRate / hostRate; share < 0.9 || share > 1.1 {
			t.Errorf("the probe finds %.2f of the cluster's rate", share)
		}
	})
}

func TestWhatADetourMeasures(t *testing.T) {
	full, half, stalled := onDetour(hostRate), onDetour(hostRate/2), onDetour(hostRate/100)
	besideProbe := half
	besideProbe.probesCluster = true
	for name, c := range map[string]struct {
		known, want float64
		rounds      []sample
	}{
		"a crowd":                  {hostRate, hostRate / 2, []sample{half, half, half}},
		"a stall":                  {hostRate, hostRate, []sample{stalled, stalled, full}},
		"its own probe":            {hostRate, hostRate, []sample{besideProbe, besideProbe, besideProbe}},
		"a probe that was too low": {hostRate / 3, hostRate, []sample{full, full, full}},
	} {
		account := accountWith(c.known)
		account.waitOut(inChain(1, 0))
		for _, round := range c.rounds {
			account.addFor(trialRound, round)
		}
		if account.clusterRate() != c.want {
			t.Errorf("%s: the rate is %.0f, want %.0f", name, account.clusterRate(), c.want)
		}
	}
}
