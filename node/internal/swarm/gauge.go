package swarm

import "time"

const (
	// The cluster is probed after probeAfter with neighbours, and when they crawl. The pauses double from probePause on.
	probeAfter = 900 * time.Millisecond
	probePause = 2 * time.Second
	// The measured rate may be too low if they have crawled for doubtAfter.
	doubtAfter = 4 * time.Second
	// usualDownloads is how many layers docker and containerd pull at a time.
	usualDownloads = 3
	// Neighbours crawl while they bring less than 1/crawlShare of the highest known rate.
	crawlShare = 2
	// A detour measures the cluster's rate over firstTrial, and then over each laterTrial.
	firstTrial = time.Second
	laterTrial = 10 * time.Second
	// New connections are slow, so a first trial counts only if it is below clearShare of the known rate.
	clearShare = 0.7
)

// gauge knows the cluster's rate, and when to probe.
type gauge struct {
	// clusterRate is in bytes a second, and 0 until it has been measured. More connections than were used may get more.
	clusterRate float64
	connections int
	// doubted is set if the running probe may raise the rate.
	doubted bool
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
		g.connections = g.trial.streams
	}
	g.trial = transfer{}
	g.trialLength = laterTrial
}

// takeClusterProbe reports whether the cluster should be probed now. An edge that is falling behind does so early,
// in case many others are about to turn to the cluster too.
func (g *gauge) takeClusterProbe(downloads int, isAhead bool) bool {
	doubted := g.clusterRate == 0 || downloads > g.connections || g.crawled >= doubtAfter.Seconds()
	isDue := doubted || !isAhead && g.crawled >= probeAfter.Seconds()
	if !isDue || !g.clusterProbes.take() {
		return false
	}
	g.doubted = doubted
	g.crawled = 0
	g.connections = max(downloads, usualDownloads)
	return true
}

// noteProbe takes a probe's rate. An edge that probes alone gets more than its share, so a higher one needs a doubt.
func (g *gauge) noteProbe(rate float64) {
	if rate > 0 && (g.doubted || rate < g.clusterRate) {
		g.clusterRate = rate
	}
}
