package upkeep

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// reportLag is how old a healthy node's report of its free space can be.
const reportLag = 5 * time.Second

// promise is the space that a batch was given. It counts until the nodes' reports are sure to show what the batch has written.
type promise struct {
	// worker carries the batch out, and ended is when it has done so.
	worker string
	ended  time.Time
	// bytes are those of the new shards, by node id.
	bytes map[string]int64
}

type promises []promise

func (p *promises) begin(worker string, jobs []layout.Job) {
	bytes := make(map[string]int64)
	for _, j := range jobs {
		nodes, each := j.Writes()
		for _, node := range nodes {
			bytes[node] += each
		}
	}
	*p = append(*p, promise{worker: worker, bytes: bytes})
}

func (p *promises) end(worker string, now time.Time) {
	for i, one := range *p {
		if one.worker == worker && one.ended.IsZero() {
			(*p)[i].ended = now
		}
	}
}

// byNode forgets the promises that are over, and adds up the others.
func (p *promises) byNode(now time.Time) map[string]int64 {
	*p = slices.DeleteFunc(*p, func(one promise) bool { return !one.ended.IsZero() && now.Sub(one.ended) >= reportLag })
	sums := make(map[string]int64)
	for _, one := range *p {
		for node, bytes := range one.bytes {
			sums[node] += bytes
		}
	}
	return sums
}
