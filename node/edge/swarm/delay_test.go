package swarm

import (
	"testing"
	"time"
)

func (a *delayAccount) addFor(d time.Duration, s sample) {
	for range d / sampleInterval {
		a.add(s)
	}
}

// waitOut returns how long an account puts up with a sample before its detour begins.
func (a *delayAccount) waitOut(s sample) (waited time.Duration) {
	for ; a.trust != trustNone && waited < accountLife; waited += sampleInterval {
		a.add(s)
	}
	return waited
}

func accountWith(clusterRate float64) *delayAccount {
	return &delayAccount{measured: clusterRate}
}

// inChain returns a sample of an edge that gets so many bytes a second, in a swarm that has seen hostRate.
func inChain(ahead int, rate float64) sample {
	return sample{
		bytes: rate * sampleInterval.Seconds(), streams: 1, missing: 1e9, neighbour: true, heldUp: true,
		ahead: ahead, bestRate: hostRate, chainRate: hostRate,
	}
}

func onDetour(rate float64) sample {
	return sample{bytes: rate * sampleInterval.Seconds(), streams: 1}
}

func TestTheDelayIsBoundedAnywhereInAChain(t *testing.T) {
	for _, ahead := range []int{1, 2, 30, 5000} {
		for _, share := range []float64{0, 0.01, 0.6, 0.95} {
			account := accountWith(0.95 * hostRate) // The probe was a little off.
			account.addFor(5*time.Minute, inChain(ahead, hostRate))
			if account.trust != trustAll {
				t.Fatalf("with %d ahead, the edge leaves a healthy chain", ahead)
			}
			lost := (1 - share) * account.waitOut(inChain(ahead, share*hostRate)).Seconds()
			if lost > promisedDelay.Seconds() {
				t.Errorf("with %d ahead, a chain at %v of the cluster's rate costs %.1f s", ahead, share, lost)
			}
		}
	}
}

func TestACrowdedClusterIsLeftToTheFrontOfAChain(t *testing.T) {
	const share = hostRate / 100
	var before time.Duration
	for _, ahead := range []int{1, 2, 3, 30} {
		waited := accountWith(share).waitOut(inChain(ahead, 0))
		if waited < before+time.Second {
			t.Errorf("with %d ahead the edge waits for %s, and further in front for %s", ahead, waited, before)
		}
		before = waited
	}
	nearlyDone := inChain(30, 0)
	nearlyDone.missing = share
	if waited := accountWith(share).waitOut(nearlyDone); waited > promisedDelay {
		t.Errorf("the edge waits for %s, though the cluster would need a second", waited)
	}
}

func TestWhatEndsADetour(t *testing.T) {
	for name, c := range map[string]struct {
		during sample
		want   trust
	}{
		"a cluster as fast as before": {onDetour(hostRate), trustNone},
		"a slow start":                {onDetour(0.9 * hostRate), trustNone},
		"a crowded cluster":           {onDetour(hostRate / 2), trustAll},
		"a faster parent":             {sample{streams: 1, parentIsFaster: true}, trustAll},
	} {
		account := accountWith(hostRate)
		account.addFor(time.Minute, inChain(1, hostRate))
		account.waitOut(inChain(1, 0))
		account.addFor(firstTrial, c.during)
		if account.trust != c.want {
			t.Errorf("%s: the trust is %d, want %d", name, account.trust, c.want)
		}
	}
}

func TestALeadIsNotSpentOnSilentParents(t *testing.T) {
	account := accountWith(hostRate / 100)
	account.addFor(time.Minute, inChain(1, hostRate))
	account.add(sample{streams: 1, neighbour: true, parentSilent: true})
	if account.trust != trustAnswering {
		t.Errorf("the trust is %d", account.trust)
	}
}

func TestProbesBecomeRare(t *testing.T) {
	for _, c := range []struct {
		rate, median float64
		isSecond     bool
		want         int
	}{{hostRate, 1, false, 1}, {hostRate, 1, true, 2}, {hostRate, 0, false, 2}, {hostRate / 10, 1, false, 9}} {
		var account delayAccount
		s := inChain(1, c.rate)
		s.medianRate = c.median
		s.isSecond = c.isSecond
		probes := 0
		for range accountLife / sampleInterval {
			account.add(s)
			if account.takeClusterProbe(1, 0) {
				account.noteProbe(hostRate / 100)
				probes++
			}
		}
		if probes != c.want {
			t.Errorf("%+v: there are %d probes", c, probes)
		}
	}
}

func TestTheCrowdsMedianOnlyRaisesTheRate(t *testing.T) {
	for _, c := range []struct{ own, median float64 }{{hostRate / 10, hostRate}, {hostRate, hostRate / 10}} {
		s := inChain(1, hostRate/2)
		s.medianRate = c.median
		if lost := accountWith(c.own).waitOut(s) / 2; lost > promisedDelay {
			t.Errorf("%+v: a chain at half of the cluster's rate costs %s", c, lost)
		}
	}
}

func TestADetourOverrulesTheMedian(t *testing.T) {
	account := accountWith(hostRate / 10)
	s := inChain(1, hostRate/2)
	s.medianRate = hostRate
	account.waitOut(s)
	account.addFor(fullTrial, onDetour(hostRate/10))
	if account.trust == trustNone {
		t.Error("the edge stays with a cluster that is slower than its neighbours")
	}
}

func TestWhichCheckCountsInACrowd(t *testing.T) {
	const share = hostRate / 10
	for found, want := range map[float64]float64{1.1 * hostRate: share, 2 * hostRate: 2 * hostRate} {
		account := accountWith(share)
		account.connections = usualDownloads
		s := inChain(1, hostRate)
		s.inCrowd = true
		account.addFor(probePause, s)
		if !account.takeClusterProbe(1, 0) {
			t.Fatal("the edge makes no check")
		}
		account.noteProbe(found)
		if got := account.clusterRate(); got != want {
			t.Errorf("after a check that finds %.0f, the rate is %.0f, want %.0f", found, got, want)
		}
	}
}

func TestTheFrontOfAStuckChainProbesFirst(t *testing.T) {
	var before time.Duration
	for _, ahead := range []int{2, 3, 30} {
		account := accountWith(hostRate / 100)
		account.connections = usualDownloads
		account.checked = true
		account.addFor(time.Minute, inChain(ahead, hostRate))
		s := inChain(ahead, 0)
		var waited time.Duration
		for ; !account.takeClusterProbe(1, account.patience(s)) && waited < accountLife; waited += sampleInterval {
			account.add(s)
		}
		if waited < before+time.Second || waited == accountLife {
			t.Errorf("with %d ahead the edge probes after %s, and further in front after %s", ahead, waited, before)
		}
		before = waited
	}
}

func TestPausesThatCostNothingExcuseNothing(t *testing.T) {
	account := accountWith(hostRate)
	paused := inChain(1, hostRate)
	paused.paused = sampleInterval
	account.addFor(time.Minute, paused)
	if waited := account.waitOut(inChain(1, 0)); waited > promisedDelay {
		t.Errorf("the edge waits for %s", waited)
	}
}

func TestALongPullPaysForSlowParentsOnce(t *testing.T) {
	account := accountWith(hostRate)
	slow, faster := sample{streams: 1, neighbour: true}, sample{streams: 1, parentIsFaster: true}
	for account.waitOut(slow); account.mayRetry(); account.waitOut(slow) {
		account.add(faster)
	}
	account.renew()
	account.addFor(time.Minute, onDetour(hostRate))
	if account.trust != trustNone {
		t.Error("the renewal has ended the detour")
	}
	account.add(faster)
	if account.trust == trustNone {
		t.Error("a parent that has recovered gets no further try")
	}
}

func TestPausesDoNotExcuseTheNextPull(t *testing.T) {
	account := accountWith(hostRate)
	paused := inChain(1, 0.99*hostRate)
	paused.paused = sampleInterval
	account.addFor(time.Minute, paused)
	account.dropLead()
	if waited := account.waitOut(inChain(1, 0)); waited > promisedDelay {
		t.Errorf("the next pull waits for %s", waited)
	}
}

func TestTheNextPullAfterARenewalTriesTheNeighbours(t *testing.T) {
	account := accountWith(hostRate)
	account.waitOut(inChain(1, 0))
	account.renew()
	account.dropLead()
	if account.trust == trustNone {
		t.Error("the detour goes on")
	}
}

func TestTheLastLayersRateDoesNotEndADetour(t *testing.T) {
	account := accountWith(hostRate)
	threeLayers := inChain(1, hostRate/2)
	threeLayers.streams = 3
	account.waitOut(threeLayers)
	account.addFor(fullTrial, onDetour(hostRate/3))
	if account.trust != trustNone {
		t.Error("the edge takes the limit of one connection for a crowded cluster")
	}
}
