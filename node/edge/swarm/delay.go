package swarm

import "time"

const (
	// A detour begins when neighbours have cost maxDelay, and ends when that has fallen to returnDelay. The rest of the
	// promised 3 s is for maxGrace, for probes, and for changing the sender.
	maxDelay    = 1400 * time.Millisecond
	returnDelay = 900 * time.Millisecond
	// minRetry is the least that a parent may cost anew once it has proved faster than the cluster.
	minRetry = 300 * time.Millisecond
	// maxGrace is how much longer the end of a chain waits than its front, which may then feed it.
	maxGrace = 300 * time.Millisecond
	// The cluster is crowded if the edges ahead have had crowdedFactor times its rate.
	crowdedFactor = 1.5
	// Rates within noiseFactor of each other may well be the same.
	noiseFactor = 1.25
)

// trust says which neighbours an edge reads from.
type trust int32

const (
	trustAll trust = iota
	trustAnswering
	trustNone
)

// delayAccount works out how much longer an edge has waited for its neighbours than the cluster would have taken.
// It has no clock, and its zero value is a new account.
type delayAccount struct {
	gauge
	trust      trust
	neighbours transfer
	// held is for how much of that time parents have waited themselves, and paused how long the cluster was the cause.
	held, paused time.Duration
	// wary is set once a parent has fallen silent.
	wary bool
	// overdue is set if a detour has outlasted a renewal. The account then ends with the pull.
	overdue bool
	// forgiven is how many seconds were taken off the delay for parents that have proved faster than the cluster.
	forgiven float64
}

func (a *delayAccount) add(s sample) {
	a.watchCrowd(s)
	switch {
	case s.parentIsFaster && a.mayRetry():
		a.retryParents(s)
	case a.trust == trustNone:
		a.watchDetour(s, a.neighbours.streams)
	case s.clusterSilent && (s.heldUp || s.bytes > 0): // A pull from the cluster would be waiting too.
	case s.neighbour:
		a.chargeNeighbours(s)
		a.watchNeighbours(s)
	}
	a.neighbours.bytes = max(0, a.neighbours.bytes-s.discarded)
	a.wary = a.wary || s.parentSilent
	a.trust = a.judge(s)
}

func (a *delayAccount) chargeNeighbours(s sample) {
	a.neighbours.add(s)
	a.paused += s.paused / time.Duration(s.streams)
	lost := a.neighbours.lostAgainst(max(s.bestRate, a.clusterRate()))
	a.paused = min(a.paused, max(0, lost)) // Pauses that have cost nothing must not excuse a later delay.
	if s.heldUp {
		a.held += sampleInterval
	}
	if s.bestRate > 0 && s.bestRate < noiseFactor*a.measured { // An error of measurement must not add up to a lead.
		a.measured = max(a.measured, min(s.bestRate, a.neighbours.rate()))
	}
}

// dropLead keeps only the time that was lost, so that no later measurement turns the bytes so far into a lead.
func (a *delayAccount) dropLead() {
	lost := a.neighbours.lostAgainst(a.clusterRate())
	if lost <= 0 || a.overdue {
		*a = delayAccount{wary: a.wary}
		return
	}
	a.neighbours = transfer{waited: lost}
	a.held = min(a.held, lost)
	a.paused = min(a.paused, a.held)
	a.forgiven = min(a.forgiven, lost.Seconds())
}

// renew forgets what is long past. A detour goes on, but a parent that proves faster than the cluster can end it again.
func (a *delayAccount) renew() {
	fresh := delayAccount{wary: a.wary}
	if a.trust == trustNone {
		fresh.trust = trustNone
		fresh.overdue = true
		fresh.gauge = a.gauge
		fresh.parentProbes = schedule{since: accountLife, pause: accountLife / 4}
		fresh.neighbours.waited = maxDelay
	}
	*a = fresh
}

func (a *delayAccount) mayRetry() bool {
	return a.trust == trustNone && a.clusterRate() > 0 && !a.areParentsSlow()
}

// areParentsSlow reports whether parents that were not held up have used up a retry too.
func (a *delayAccount) areParentsSlow() bool {
	return a.behind()-a.held.Seconds() >= (maxDelay + minRetry).Seconds()
}

// retryParents ends a detour, and leaves the parents enough time for their next part.
func (a *delayAccount) retryParents(s sample) {
	retry := max(minRetry.Seconds(), s.partTime(a.clusterRate()))
	a.forgiven += a.delay(s) - maxDelay.Seconds() + retry
	a.trust = trustAnswering
}

func (a *delayAccount) judge(s sample) trust {
	limit := maxDelay
	if a.trust == trustNone {
		limit = returnDelay
	}
	switch {
	case a.delay(s) >= limit.Seconds(), a.areParentsSlow():
		return trustNone
	case a.wary:
		return trustAnswering
	}
	return trustAll
}

// behind returns how many seconds less the cluster would have taken. That is all of them until its rate is known.
func (a *delayAccount) behind() float64 { return a.neighbours.lostAgainst(a.clusterRate()).Seconds() }

// delay returns the seconds that count against the neighbours.
func (a *delayAccount) delay(s sample) float64 {
	return a.behind() - a.forgiven - min(a.held.Seconds(), a.paused.Seconds()+a.patience(s))
}

// patience returns for how many seconds the edges ahead of a parent may hold it up. It grows along the chain, so the edge
// next to a fault leaves first. It exceeds maxGrace only if the cluster is crowded, by half of what a chain will make up.
func (a *delayAccount) patience(s sample) float64 {
	if s.ahead <= 1 {
		return 0
	}
	hops := float64(s.ahead - 1)
	grace := maxGrace.Seconds() * hops / (hops + 1)
	if a.clusterRate() == 0 || s.chainRate <= crowdedFactor*a.clusterRate() {
		return grace
	}
	hop := max(sampleInterval.Seconds(), s.partTime(a.clusterRate()))
	gain := s.missing/a.clusterRate() - crowdedFactor*s.missing/s.chainRate
	return grace + min(hops*hop, gain/2)
}
