package swarm

import "time"

const (
	// A trial has a first result after firstTrial, and a precise one after each fullTrial.
	trialRound = 500 * time.Millisecond
	firstTrial = 3 * trialRound
	fullTrial  = 10 * time.Second
	// The first result lowers the known rate only if every round was below clearShare of it. New connections are slow,
	// and the cluster may stall for a moment. It raises a known rate that is as clearly below its own.
	clearShare = 0.7
)

// trial measures the cluster's rate during a detour. Its zero value is for a new one.
type trial struct {
	total, round transfer
	// bestRound is the highest rate of a round.
	bestRound float64
	// isPrecise is set after the first fullTrial.
	isPrecise bool
	// connections is how many the last result had, and 0 before the first.
	connections int
}

// add takes a sample and the known rate, and returns the rate to go on with.
func (t *trial) add(s sample, known float64) float64 {
	isStarting := s.bytes == 0 && t.total.waited <= sampleInterval // The first sample may have a neighbour's bytes.
	if s.neighbour || s.probesCluster || isStarting {
		return known
	}
	t.total.add(s)
	t.round.add(s)
	if t.round.waited < trialRound {
		return known
	}
	t.bestRound = max(t.bestRound, t.round.rate())
	t.round = transfer{}
	rate := t.total.rate()
	switch {
	case t.total.waited >= fullTrial:
		*t = trial{isPrecise: true, connections: t.total.streams}
		return rate
	case t.isPrecise, t.total.waited < firstTrial:
		return known
	case known < clearShare*rate, t.bestRound < clearShare*known:
		t.connections = t.total.streams
		return rate
	}
	return known
}
