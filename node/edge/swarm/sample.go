package swarm

import (
	"cmp"
	"time"
)

// sampleInterval is how often an edge looks at what its downloads are waiting for.
const sampleInterval = 50 * time.Millisecond

// sample is what the downloads of an edge did during one sampleInterval.
type sample struct {
	// bytes have arrived, from all senders. discarded ones have turned out to be wrong, or are sent again.
	bytes, discarded float64
	// streams counts the downloads that are waiting, and missing the bytes that they still need.
	streams int
	missing float64
	// neighbour is set if one of them waits for a neighbour, and heldUp if that waits itself.
	neighbour, heldUp bool
	// parentSilent is set if a neighbour has sent nothing for suspectAfter.
	parentSilent bool
	// paused is how long nodes have waited for shards, added up over the streams.
	paused time.Duration
	// probesCluster is set while a probe takes a part of what the cluster sends, and clusterSilent until that flows.
	probesCluster, clusterSilent bool
	// parentIsFaster is set if a probe has just shown that.
	parentIsFaster bool
	// These are the highest that the trackers have named.
	ahead               int
	bestRate, chainRate float64
	// inCrowd is set if one of the swarms is a crowd. medianRate is the lowest rate that a crowd expects from the cluster, or 0.
	inCrowd    bool
	medianRate float64
	// isSecond is set if a parent is the first edge of its chain.
	isSecond bool
}

// addDownload adds what a download is waiting for, if anything. The tracker counts as a parent that is held up.
func (s *sample) addDownload(g *guide) {
	switch awaited := g.awaited.Load(); {
	case g.awaitsTracker.Load():
		s.neighbour = true
		s.heldUp = true
	case awaited == nil:
		return
	case awaited.isFromNeighbour():
		s.neighbour = true
		s.heldUp = s.heldUp || awaited.isHeldUp()
		s.parentSilent = s.parentSilent || awaited.isParentSilent()
	}
	s.streams++
	s.missing += float64(g.grant.Size - g.offset.Load())
	if assigned := g.current.Load(); assigned.Parent.ID != "" {
		position := assigned.Position
		s.ahead = max(s.ahead, position.Ahead)
		s.bestRate = max(s.bestRate, float64(position.BestRate))
		s.chainRate = max(s.chainRate, float64(position.ChainRate))
		s.isSecond = s.isSecond || position.Ahead == 1
		s.inCrowd = s.inCrowd || position.IsCrowd
		if median := float64(position.ClusterRate); median > 0 {
			s.medianRate = min(median, cmp.Or(s.medianRate, median))
		}
	}
}

// partTime returns how many seconds a part takes when all streams share a rate.
func (s sample) partTime(rate float64) float64 { return float64(s.streams) * partBytes / rate }

// transfer is a time of waiting, and the bytes that it has brought.
type transfer struct {
	waited time.Duration
	bytes  float64
	// streams is the most that have run at a time.
	streams int
}

func (t *transfer) add(s sample) {
	t.streams = max(t.streams, s.streams)
	t.waited += sampleInterval
	t.bytes += s.bytes
}

func (t *transfer) rate() float64 { return t.bytes / max(sampleInterval, t.waited).Seconds() }

// lostAgainst returns how much sooner the bytes would have come at a rate. If that is 0, all the time counts.
func (t *transfer) lostAgainst(rate float64) time.Duration {
	if rate == 0 {
		return t.waited
	}
	return t.waited - time.Duration(t.bytes/rate*float64(time.Second))
}
