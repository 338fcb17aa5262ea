package upkeep

import (
	"cmp"
	"math"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
)

const (
	// batchBytes bounds the work that a node is given at once, so that urgent jobs that come up meanwhile don't wait
	// for long.
	batchBytes = 1 << 30
	// batchHopeless bounds the unreadable extents in a batch. Each may take seconds to fail, which delays those that
	// can be saved.
	batchHopeless = 16
)

// MaxRepairTasks bounds the tasks that a node is given at once, and thus the moves in one command.
const MaxRepairTasks = 1000

// batches has the jobs that each idle node is given, with the space reserved for them.
type batches struct {
	survey *layout.Survey
	idle   map[string]bool
	jobs   map[string][]layout.Job
	// size and hopeless sum up each node's jobs.
	size     map[string]int64
	hopeless map[string]int
}

func newBatches(v *layout.Survey, idle map[string]bool) *batches {
	return &batches{survey: v, idle: idle, jobs: make(map[string][]layout.Job), size: make(map[string]int64), hopeless: make(map[string]int)}
}

// hasPlace reports whether a job's node is idle, and can be given that much more at once.
func (b *batches) hasPlace(j layout.Job) bool {
	count := len(b.jobs[j.Node])
	switch {
	case !b.idle[j.Node], count >= MaxRepairTasks:
		return false
	case j.Hopeless() && b.hopeless[j.Node] >= batchHopeless:
		return false
	}
	return count == 0 || b.size[j.Node]+j.Bytes <= batchBytes
}

// add adds a job if it has a place and its space is free now. Otherwise a later search finds it again.
func (b *batches) add(j layout.Job) bool {
	if !b.hasPlace(j) || !b.survey.Reserve(&j) {
		return false
	}
	b.jobs[j.Node] = append(b.jobs[j.Node], j)
	b.size[j.Node] += j.Bytes
	if j.Hopeless() {
		b.hopeless[j.Node]++
	}
	return true
}

// addMostUrgent adds jobs by their rank. Once one has to wait for space, those that are less urgent get none.
func (b *batches) addMostUrgent(jobs []layout.Job) {
	slices.SortStableFunc(jobs, func(x, y layout.Job) int { return cmp.Compare(x.Rank(), y.Rank()) })
	lastRank := math.MaxInt
	for _, j := range jobs {
		if j.Rank() <= lastRank && b.hasPlace(j) && !b.add(j) {
			lastRank = j.Rank()
		}
	}
}
