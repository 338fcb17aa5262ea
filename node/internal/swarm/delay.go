package swarm

import "time"

const (
	// sampleInterval is how often an edge looks at what its downloads are waiting for.
	sampleInterval = 50 * time.Millisecond
	// Once neighbours have cost waryDelay, the edge reads only from those that have answered, and after maxDelay from none.
	waryDelay = 1500 * time.Millisecond
	maxDelay  = 2200 * time.Millisecond
	// The cluster's rate is measured over firstTrial, and then over each laterTrial while no neighbour is trusted.
	firstTrial = time.Second
	laterTrial = 10 * time.Second
	// maxStartup is how long that waits for the first bytes, for which a node may have to fetch shards.
	maxStartup = 5 * time.Second
	// minReserve covers the gaps between frames, and maxReserve bounds the time that a roll-out saves up for failures.
	minReserve = 250 * time.Millisecond
	maxReserve = 10 * time.Second
	// Each edge further ahead in a chain may take a frame's time, within these bounds. Because of minHop, the edge that is
	// next to a fault turns to the cluster first, and feeds the others before they follow.
	minHop = 50 * time.Millisecond
	maxHop = 500 * time.Millisecond
	// fewEdges is how many the smallest cluster with redundancy could feed at full speed.
	fewEdges = 3
)

// trust says which neighbours an edge reads from.
type trust int32

const (
	trustAll trust = iota
	trustAnswering
	trustNone
)

// sample is what the downloads of an edge did during one sampleInterval.
type sample struct {
	// bytes have arrived, from all senders. Those of a frame that has failed are taken off again.
	bytes float64
	// These say whom downloads are waiting for.
	cluster, neighbour bool
	// inChain is set if one of the neighbours passes a roll-out on, and heldUp if one waits itself.
	inChain, heldUp bool
	// minRate, bestRate and ahead are the highest that the tracker has named for those chains.
	minRate, bestRate float64
	ahead             int
	// streams counts the downloads that share the link.
	streams int
}

// frameTime returns how long a frame takes when all streams share a rate, or 0 if that is not known.
func (s sample) frameTime(rate float64) time.Duration {
	if rate == 0 {
		return 0
	}
	seconds := float64(s.streams) * frameBytes / rate
	return time.Duration(seconds * float64(time.Second))
}

// transfer is a time of waiting, and the bytes that it has brought.
type transfer struct {
	waited time.Duration
	bytes  float64
}

func (t *transfer) add(s sample) {
	t.waited += sampleInterval
	t.bytes = max(0, t.bytes+s.bytes)
}

// delay returns how many seconds less the cluster would have taken. That is all of them until its rate is known.
func (t *transfer) delay(clusterRate float64) float64 {
	if clusterRate == 0 {
		return t.waited.Seconds()
	}
	return t.waited.Seconds() - t.bytes/clusterRate
}

// delayAccount works out how much longer an edge has waited for its neighbours than the cluster would have taken.
// It has no clock, and its zero value is a new account.
type delayAccount struct {
	// all is the whole time with neighbours, and neighbours the part that counts against the parents themselves.
	all, neighbours, trial transfer
	// held is how long parents in chains have waited themselves, and excused how much of that is free.
	held, excused time.Duration
	// startup is how long trials have waited for their first bytes.
	startup time.Duration
	// clusterRate is in bytes a second, and 0 until it has been measured.
	clusterRate float64
	// reserve is the time for which a roll-out has gone well. It pays for pauses, since the cluster could not feed all.
	reserve time.Duration
}

func (a *delayAccount) add(s sample) {
	if s.neighbour {
		a.chargeNeighbours(s)
	} else {
		a.measureCluster(s)
	}
	a.excused = max(a.excused, a.patience(s))
}

func (a *delayAccount) chargeNeighbours(s sample) {
	a.all.add(s)
	switch {
	case s.inChain && s.bytes > s.minRate*sampleInterval.Seconds():
		a.reserve = max(a.reserve, minReserve)
		if s.minRate > 0 && !s.cluster {
			a.reserve = min(maxReserve, a.reserve+sampleInterval)
		}
	case s.heldUp && s.cluster && s.bytes == 0: // The cluster is no faster.
	case (s.heldUp || s.inChain) && a.reserve > 0:
		a.reserve -= sampleInterval
	case s.inChain && s.heldUp:
		a.held += sampleInterval
	default:
		a.neighbours.add(s)
	}
}

// patience returns how long an edge waits for those further ahead, which need not be faster than the cluster. It grows
// with the square of their number, since a pause that sent many edges to the cluster would become longer by that.
func (a *delayAccount) patience(s sample) time.Duration {
	hop := max(minHop, min(maxHop, s.frameTime(s.bestRate)), s.frameTime(a.clusterRate))
	hops := max(s.ahead, s.ahead*s.ahead/fewEdges)
	seconds := min(accountLife.Seconds(), float64(hops)*hop.Seconds())
	return time.Duration(seconds * float64(time.Second))
}

func (a *delayAccount) measureCluster(s sample) {
	if a.trust() != trustNone {
		return
	}
	if s.bytes == 0 && a.trial.waited <= sampleInterval && a.startup < maxStartup { // The first sample may have a neighbour's bytes.
		a.startup += sampleInterval
		return
	}
	a.trial.add(s)
	if a.trial.waited >= laterTrial && s.minRate > 0 { // The chain moves again, and a long roll-out needs it.
		a.excused = max(a.excused, a.held)
	}
	if a.trial.waited >= laterTrial || a.trial.waited >= firstTrial && a.clusterRate == 0 {
		a.clusterRate = max(1, a.trial.bytes/a.trial.waited.Seconds())
		a.trial = transfer{}
	}
}

func (a *delayAccount) trust() trust {
	byParents := a.neighbours.delay(a.clusterRate)
	delay := byParents + max(0, a.held-a.excused).Seconds()
	delay = min(delay, a.all.delay(a.clusterRate)) // So edges that overrun the cluster go back.
	switch {
	case delay >= maxDelay.Seconds():
		return trustNone
	case min(delay, byParents) < waryDelay.Seconds():
		return trustAll
	case a.clusterRate > 0:
		return trustAnswering
	}
	return trustNone
}
