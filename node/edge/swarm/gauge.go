package swarm

import (
	"cmp"
	"time"
)

const (
	// The cluster is probed after probeAfter with neighbours. The pauses between probes double from probePause on.
	probeAfter = 700 * time.Millisecond
	probePause = 2 * time.Second
	// The measured rate may be too low if neighbours have crawled for doubtAfter.
	doubtAfter = 4 * time.Second
	// usualDownloads is how many layers docker and containerd pull at a time.
	usualDownloads = 3
	// Neighbours crawl while they bring less than 1/crawlShare of the highest known rate.
	crawlShare = 2
)

// gauge knows the cluster's rate, and when to probe.
//
// A rate that is too low excuses slow neighbours, and the cluster may stall during a measurement. So the edge checks
// its result against the median of its crowd, or else by a further probe.
type gauge struct {
	// measured is the edge's own result, in bytes a second, and 0 without one. More connections than were used may get more.
	measured    float64
	connections int
	// median is what the edge's crowd expects, or 0. It is ignored once a detour has given a precise result.
	median    float64
	isPrecise bool
	// checked is set if a median or a probe has followed the measurement that has last set or lowered the rate.
	checked bool
	// inCrowd is set once the edge has been in one. There, a mere check counts only if it is clearly above bestRate.
	inCrowd, onlyChecks bool
	bestRate            float64
	// crawled is how many seconds neighbours have lately lost by crawling.
	crawled float64
	trial   trial
	// The first counts the time with neighbours, and the second that of detours.
	clusterProbes, parentProbes schedule
}

// clusterRate returns the bytes a second that the edge expects from the cluster, and 0 until it has measured that.
func (g *gauge) clusterRate() float64 {
	if g.measured == 0 || g.isPrecise {
		return g.measured
	}
	return max(g.measured, g.median)
}

// schedule spaces probes out, so that they cost an ever smaller share of a download.
type schedule struct{ since, pause time.Duration }

// take reports whether a probe may begin, and if so doubles the pause.
func (s *schedule) take() bool {
	if s.since < max(probeAfter, s.pause) {
		return false
	}
	*s = schedule{pause: max(probePause, 2*s.pause)}
	return true
}

// watchCrowd takes what the trackers say. A median is no check for the second edge of a chain: a stall may have spoiled
// all probes, and a slow first edge shows in no other way.
func (g *gauge) watchCrowd(s sample) {
	g.inCrowd = g.inCrowd || s.inCrowd
	g.median = cmp.Or(s.medianRate, g.median)
	g.bestRate = max(g.bestRate, s.bestRate)
	g.checked = g.checked || g.measured > 0 && s.medianRate > 0 && !s.isSecond
}

func (g *gauge) watchNeighbours(s sample) {
	g.clusterProbes.since += sampleInterval
	g.trial = trial{}
	if g.measured > 0 {
		g.clusterProbes.since -= s.paused // The neighbours can't show their rate meanwhile.
		explained := s.paused.Seconds() + crawlShare*s.bytes/max(s.bestRate, g.clusterRate())
		g.crawled = max(0, g.crawled+sampleInterval.Seconds()-explained)
	}
}

// watchDetour takes a sample of a detour. The neighbours had so many streams before it.
func (g *gauge) watchDetour(s sample, streams int) {
	g.parentProbes.since += sampleInterval
	rate := g.trial.add(s, g.measured)
	withAllStreams := rate * float64(streams) / float64(s.streams) // Each connection may have a limit of its own.
	rate = max(rate, min(g.measured, withAllStreams))
	if rate < g.measured {
		g.checked = false
		g.clusterProbes = schedule{}
	}
	g.measured = rate
	g.isPrecise = g.isPrecise || g.trial.isPrecise
	g.connections = cmp.Or(g.trial.connections, g.connections)
}

// takeClusterProbe reports whether the cluster should be probed now. Edges with more seconds of patience doubt their
// rate later, so that one near a fault can get the chain going before they do.
func (g *gauge) takeClusterProbe(downloads int, patience float64) bool {
	isDoubted := g.measured == 0 || downloads > g.connections || g.crawled >= doubtAfter.Seconds()+patience
	if g.checked && !isDoubted || !g.clusterProbes.take() {
		return false
	}
	g.onlyChecks = !isDoubted
	if isDoubted {
		g.crawled = 0
	}
	g.connections = max(downloads, usualDownloads)
	return true
}

// noteProbe takes a probe's rate, which is 0 after a failure. Only a detour lowers the rate. An edge that probes alone
// gets more than its share of a crowded cluster, and its needless detour would slow down the first edge, and so all others.
func (g *gauge) noteProbe(rate float64) {
	g.checked = g.checked || rate > 0 && g.measured > 0
	if !g.inCrowd || !g.onlyChecks || clearShare*rate > g.bestRate {
		g.measured = max(g.measured, rate)
	}
}
