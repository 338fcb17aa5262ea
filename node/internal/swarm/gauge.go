package swarm

import "time"

const (
	// The cluster is probed after probeAfter with neighbours, and when they crawl. The pauses double from probePause on.
	probeAfter = 900 * time.Millisecond
	probePause = 2 * time.Second
	// Neighbours crawl while they bring less than 1/crawlShare of the highest known rate.
	crawlShare = 4
	// A detour measures the cluster's rate over firstTrial, and then over each laterTrial.
	firstTrial = time.Second
	laterTrial = 10 * time.Second
	// New connections are slow, so a first trial counts only if it is below clearShare of the known rate.
	clearShare = 0.7
)

// gauge knows the cluster's rate, and when to probe.
type gauge struct {
	// clusterRate is in bytes a second, and 0 until it has been measured.
	clusterRate float64
	// crawled is how many seconds neighbours have lately lost by crawling.
	crawled float64
	// trial is the running measurement of a detour, which lasts for trialLength.
	trial       transfer
	trialLength time.Duration
	// The first counts the time with neighbours, and the second that of detours.
	clusterProbes, parentProbes schedule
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

func (g *gauge) watchNeighbours(s sample) {
	g.clusterProbes.since += sampleInterval
	g.trial = transfer{}
	g.trialLength = firstTrial
	if g.clusterRate > 0 {
		explained := s.paused.Seconds() + crawlShare*s.bytes/max(s.bestRate, g.clusterRate)
		g.crawled = max(0, g.crawled+sampleInterval.Seconds()-explained)
	}
}

func (g *gauge) watchDetour(s sample) {
	g.parentProbes.since += sampleInterval
	isStarting := s.bytes == 0 && g.trial.waited <= sampleInterval // The first sample may have a neighbour's bytes.
	if s.neighbour || isStarting {
		return
	}
	g.trial.add(s)
	if g.trial.waited < max(firstTrial, g.trialLength) {
		return
	}
	rate := g.trial.rate()
	if g.trialLength == laterTrial || g.clusterRate == 0 || rate < clearShare*g.clusterRate {
		g.clusterRate = rate
	}
	g.trial = transfer{}
	g.trialLength = laterTrial
}

// takeClusterProbe reports whether the cluster should be probed now. An edge that is ahead of the cluster can wait longer.
func (g *gauge) takeClusterProbe(isAhead bool) bool {
	limit := probeAfter
	if isAhead {
		limit *= 2
	}
	isDue := g.clusterRate == 0 || g.crawled >= limit.Seconds()
	if !isDue || !g.clusterProbes.take() {
		return false
	}
	g.crawled = 0
	return true
}

// takeParentProbe reports whether a parent should be compared with the cluster now.
func (g *gauge) takeParentProbe() bool { return g.clusterRate > 0 && g.parentProbes.take() }
