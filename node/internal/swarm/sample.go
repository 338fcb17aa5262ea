package swarm

import "time"

// sampleInterval is how often an edge looks at what its downloads are waiting for.
const sampleInterval = 50 * time.Millisecond

// sample is what the downloads of an edge did during one sampleInterval.
type sample struct {
	// bytes have arrived, from all senders. Those of a frame that has failed are taken off again.
	bytes float64
	// streams counts the downloads that are waiting, and missing the bytes that they still need.
	streams int
	missing float64
	// neighbour is set if one of them waits for a neighbour, and heldUp if that waits itself.
	neighbour, heldUp bool
	// parentSilent is set if a neighbour has sent nothing for suspectAfter.
	parentSilent bool
	// paused is how long nodes have waited for shards, added up over the streams.
	paused time.Duration
	// clusterSilent is set while the cluster has yet to answer a probe.
	clusterSilent bool
	// parentIsFaster is set if a probe has just shown that.
	parentIsFaster bool
	// ahead and bestRate are the highest that the trackers have named.
	ahead    int
	bestRate float64
}

// frameTime returns how many seconds a frame takes when all streams share a rate.
func (s sample) frameTime(rate float64) float64 { return float64(s.streams) * frameBytes / rate }

// transfer is a time of waiting, and the bytes that it has brought.
type transfer struct {
	waited time.Duration
	bytes  float64
}

func (t *transfer) add(s sample) {
	t.waited += sampleInterval
	t.bytes = max(0, t.bytes+s.bytes)
}

func (t *transfer) rate() float64 { return t.bytes / t.waited.Seconds() }
