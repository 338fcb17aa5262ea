// Package upkeep keeps shards whole and where they belong, and deletes others.
//
// The leader's Repairer (repairer.go, convergence.go, rebalance.go) searches the records for shards that are missing or
// misplaced, and makes nodes rebuild or move them. Each node's Scrub (scrub.go) reads its shards regularly and reports
// (report.go) damaged and lost ones. Its Sweeps (sweeps.go, sweep.go) delete shards without a record. Package layout
// decides what an extent needs, and package blobstore rebuilds shards.
package upkeep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// repairTick is how often the leader looks for work while it has none.
	repairTick = time.Second
	// scanPage is how many extents are listed at once.
	scanPage = 500
	// scanExtents bounds the promising jobs that one search collects, and thus its memory. The most urgent of them are
	// done first, and the next search continues where this one ended. scanVain bounds the extents that it passes over:
	// those that rest, are being worked on, wait for nodes, or can't be read. Both also bound the processor time of a
	// search. Each list gets an equal share, so that none blocks another.
	scanExtents, scanVain = 20_000, 40_000
	// nodeRest is how long a node gets no work after a batch has failed as a whole.
	nodeRest = 10 * time.Second
	// extentRestMin and extentRestMax bound how long an extent rests after a failed repair.
	extentRestMin, extentRestMax = 2 * time.Second, 5 * time.Minute
	// maxFailed bounds the extents that rest. Beyond it, all are tried again.
	maxFailed = 100_000
	// SlowBytesPerSecond is the slowest speed at which a disk is still used.
	SlowBytesPerSecond = 1 << 20
)

// RepairStatus is the leader's view of the repair.
type RepairStatus struct {
	// Running is how many extents are being worked on, by node id.
	Running map[string]int `json:"running"`
	// Done and Failed count tasks since this node became leader, and DoneBytes what the successful ones have written.
	Done      uint64 `json:"done"`
	DoneBytes uint64 `json:"done_bytes"`
	Failed    uint64 `json:"failed"`
	// Waiting counts the extents in the last search that can't be repaired with the existing nodes, by reason.
	Waiting map[string]int `json:"waiting,omitempty"`
	// MissingBytes is about how much space the nodes lack for those that wait for it.
	MissingBytes uint64 `json:"missing_bytes,omitempty"`
	// Outdated counts the extents that lack the layout of new ones, as of the last pass over all.
	Outdated uint64 `json:"outdated,omitempty"`
	// Promised has the bytes that running and recent tasks write, by node id.
	Promised map[string]int64 `json:"-"`
	// Healed counts the shards that were reported damaged and are whole again, by the id of the node that had them.
	Healed map[string]uint64 `json:"-"`
	// LastError is the error of the last failed task.
	LastError string `json:"last_error,omitempty"`
}

// extentKey is an extent's id.
type extentKey [layout.ExtentIDBytes]byte

func keyOfExtent(e *proto.Extent) extentKey { return extentKey(e.GetId()) }

// RepairWork is what a Repairer needs.
type RepairWork struct {
	// Rules are those of new extents. Their Redundancy is taken from the catalog's settings.
	Rules   layout.Rules
	Nodes   func() []layout.NodeInfo
	Catalog Catalog
	Log     zerolog.Logger
	// Shards are moved off a node if it is fuller than the emptiest one by more than RebalanceThreshold, a fraction of
	// its capacity, and by at least RebalanceMinBytes.
	RebalanceThreshold float64
	RebalanceMinBytes  int64
	// CarryOut makes a node carry out tasks, and returns an error for each.
	CarryOut func(ctx context.Context, node string, tasks []*proto.RepairTask) ([]error, error)
	// Publish is called regularly with the current status.
	Publish func(*RepairStatus)
}

// Repairer is the leader's part in the repair. It finds extents with missing or misplaced shards and makes nodes work
// on them. All it needs is in the records, so a new leader continues where the last one was. Only one goroutine may use
// it.
type Repairer struct {
	RepairWork
	now func() time.Time

	// busy nodes have a batch; resting nodes get none before the given time.
	busy    map[string][]layout.Job
	resting map[string]time.Time
	// inWork are the extents of all batches, and failed those that rest.
	inWork map[extentKey]bool
	failed map[extentKey]layout.Failure
	// cursors are the places where the next search of each list begins.
	cursors     map[string][]byte
	results     chan batchResult
	status      RepairStatus
	promises    promises
	convergence convergence
	// rebalanceNotBefore postpones the search for moves after one in vain.
	rebalanceNotBefore time.Time
}

// batchResult is the result of a batch.
type batchResult struct {
	node string
	errs []error
	err  error
}

// Run finds and repairs problems with shards in the whole cluster until ctx ends.
func (r *Repairer) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		for node, jobs := range r.Plan(ctx) {
			running.Go(func() {
				select {
				case r.results <- r.carryOut(ctx, node, jobs):
				case <-ctx.Done():
				}
			})
		}
		r.publish()
		select {
		case <-ctx.Done():
			return
		case result := <-r.results:
			r.settle(result)
		case <-loop.Tick(repairTick):
		}
	}
}

// NewRepairer returns a repairer that has not searched yet.
func NewRepairer(work RepairWork) *Repairer {
	return &Repairer{
		RepairWork: work, now: time.Now,
		busy: make(map[string][]layout.Job), resting: make(map[string]time.Time),
		inWork: make(map[extentKey]bool), failed: make(map[extentKey]layout.Failure),
		cursors: make(map[string][]byte), results: make(chan batchResult),
		status: RepairStatus{Healed: make(map[string]uint64)},
	}
}

// publish publishes a copy of the status.
func (r *Repairer) publish() {
	status := r.status
	status.Running = make(map[string]int)
	for node, jobs := range r.busy {
		status.Running[node] = len(jobs)
	}
	status.Waiting = make(map[string]int)
	last := r.convergence.last
	for _, waiting := range []map[string]int{r.status.Waiting, last.stuck} {
		for reason, extents := range waiting {
			status.Waiting[reason] += extents
		}
	}
	status.MissingBytes += last.missingBytes
	status.Outdated = uint64(last.outdated)
	status.Healed = maps.Clone(r.status.Healed)
	status.Promised = r.promises.byNode(r.now())
	r.Publish(&status)
}

// Plan returns a batch for each idle node for which it finds work, and promises it the space. Missing shards come first, then
// those that have to leave their nodes. Better layouts and then balance come last, and only while there is no other work.
func (r *Repairer) Plan(ctx context.Context) map[string][]layout.Job {
	rules := r.Rules
	rules.Redundancy = r.Catalog.LocalSettings().GetRedundancy()
	v := layout.NewSurvey(rules, r.Nodes())
	for node, bytes := range r.promises.byNode(r.now()) {
		v.Promise(node, bytes)
	}
	r.convergence.follow(r.aimNow(v), v.IsSettled())
	b := newBatches(v, r.idle(v))
	if len(b.idle) == 0 || ctx.Err() != nil {
		return nil
	}
	repairs, err := r.planRepair(v)
	b.addMostUrgent(repairs)
	quiet := func() bool { return err == nil && len(repairs)+len(b.jobs)+len(r.busy) == 0 }
	if quiet() {
		err = r.planConvergence(ctx, v, b)
	}
	if quiet() && v.AllWell() {
		err = r.planRebalance(v, b)
	}
	if err != nil {
		r.Log.Warn().Err(err).Msg("cannot search for extents to repair, will try again")
	}
	for node, jobs := range b.jobs {
		r.busy[node] = jobs
		r.promises.begin(node, jobs)
		for _, j := range jobs {
			r.inWork[keyOfExtent(j.Task.GetExtent())] = true
		}
	}
	return b.jobs
}

// idle returns the nodes that can be given work.
func (r *Repairer) idle(v *layout.Survey) map[string]bool {
	idle := make(map[string]bool)
	for _, node := range v.Nodes {
		if node.Healthy && r.busy[node.ID] == nil && r.now().After(r.resting[node.ID]) {
			idle[node.ID] = true
		}
	}
	return idle
}

// repairSearch has the findings of one search for extents with shards that are missing or have to leave their nodes.
type repairSearch struct {
	jobs []layout.Job
	// cramped are the extents of the current list that wait for space.
	cramped sample
}

// planRepair returns the jobs that such a search finds, and notes in the status what has to wait.
func (r *Repairer) planRepair(v *layout.Survey) ([]layout.Job, error) {
	r.status.Waiting, r.status.MissingBytes = make(map[string]int), 0
	var search repairSearch
	seen := make(map[extentKey]bool)
	lists := r.lists(v)
	for _, list := range lists {
		search.cramped = sample{}
		found, vain := 0, 0
		start := r.cursors[list.name]
		covered := 1.0
		err := r.scan(list, func(extent *proto.Extent) bool {
			if key := keyOfExtent(extent); !seen[key] && r.planExtent(v, extent, &search) {
				found++
			} else {
				vain++
			}
			seen[keyOfExtent(extent)] = true
			goesOn := found < scanExtents/len(lists) && vain < scanVain/len(lists)
			if !goesOn {
				covered = shareOfIDs(start, extent.GetId())
			}
			return goesOn
		})
		if err != nil {
			return nil, err
		}
		r.status.MissingBytes += search.cramped.missingForRepair(v, covered)
	}
	return search.jobs, nil
}

// lists returns the lists that have all extents in need of something.
func (r *Repairer) lists(v *layout.Survey) []extentList {
	lists := []extentList{{name: "degraded", page: r.Catalog.DegradedExtents}}
	for _, node := range v.Nodes {
		if node.Down || node.Draining {
			lists = append(lists, extentList{name: node.ID, page: func(after []byte, limit int) ([]*proto.Extent, error) {
				return r.Catalog.ExtentsOn(node.ID, after, limit)
			}})
		}
	}
	return lists
}

// planExtent adds the job that an extent needs, if any, and reports whether it is likely to succeed.
func (r *Repairer) planExtent(v *layout.Survey, extent *proto.Extent, search *repairSearch) bool {
	if !r.mayTry(extent) {
		return false
	}
	_, todo, why := v.Plan(extent, r.failed[keyOfExtent(extent)])
	if why != nil {
		r.status.Waiting[waitingFor(why)]++
	}
	if errors.Is(why, layout.ErrNoSpace) {
		search.cramped.add(extent)
	}
	if todo == nil {
		return false
	}
	search.jobs = append(search.jobs, *todo)
	return !todo.Hopeless()
}

// Reasons in RepairStatus.Waiting that have remedies of their own.
const (
	WaitsForRoom       = "no room on the nodes that could take it"
	WaitsAfterFailures = "attempts fail"
)

// waitingFor describes briefly why an extent can't be repaired now.
func waitingFor(why error) string {
	switch {
	case errors.Is(why, layout.ErrZoneAway):
		return "a zone is away"
	case errors.Is(why, layout.ErrNoSpace):
		return WaitsForRoom
	case errors.Is(why, layout.ErrInsufficientNodes):
		return "too few healthy nodes"
	case errors.Is(why, errFailing):
		return WaitsAfterFailures
	}
	return "its record makes no sense"
}

// extentList is a list of extents that is read page by page.
type extentList struct {
	name string
	page func(after []byte, limit int) ([]*proto.Extent, error)
}

// scan passes the extents of a list to take, beginning where the last scan of the list ended. It goes round once, or
// stops when take returns false.
func (r *Repairer) scan(list extentList, take func(*proto.Extent) bool) error {
	start := r.cursors[list.name]
	wrapped := start == nil
	for after := start; ; {
		extents, err := list.page(after, scanPage)
		if err != nil {
			return fmt.Errorf("list extents: %w", err)
		}
		for _, extent := range extents {
			after = extent.GetId()
			if wrapped && start != nil && bytes.Compare(after, start) > 0 {
				return nil // all around
			}
			r.cursors[list.name] = after
			if !take(extent) {
				return nil
			}
		}
		if len(extents) < scanPage {
			delete(r.cursors, list.name)
			if wrapped {
				return nil
			}
			wrapped, after = true, nil
		}
	}
}

// mayTry reports whether nobody is working on the extent, and it has rested after its last failure.
func (r *Repairer) mayTry(extent *proto.Extent) bool {
	key := keyOfExtent(extent)
	return !r.inWork[key] && !r.now().Before(r.failed[key].Until)
}

// carryOut makes a node carry out a batch. That has no deadline, since the node gives up each step that stands still, and the
// call ends when the node stops answering.
func (r *Repairer) carryOut(ctx context.Context, node string, jobs []layout.Job) batchResult {
	tasks := make([]*proto.RepairTask, len(jobs))
	for i, j := range jobs {
		tasks[i] = j.Task
	}
	errs, err := r.CarryOut(ctx, node, tasks)
	return batchResult{node: node, errs: errs, err: err}
}

// settle handles the result of a batch.
func (r *Repairer) settle(result batchResult) {
	jobs := r.busy[result.node]
	delete(r.busy, result.node)
	r.promises.end(result.node, r.now())
	var last error
	failed := 0
	for i, j := range jobs {
		key := keyOfExtent(j.Task.GetExtent())
		delete(r.inWork, key)
		err := result.err // If the batch has failed as a whole, all its extents rest. Otherwise it would be tried again at once.
		if err == nil {
			err = result.errs[i]
		}
		if err != nil {
			failed, last = failed+1, err
			r.postpone(key, result.node)
			continue
		}
		delete(r.failed, key)
		r.status.Done++
		r.status.DoneBytes += uint64(j.Bytes)
		r.countHealed(j.Task)
	}
	r.status.Failed += uint64(failed)
	if result.err != nil {
		r.resting[result.node] = r.now().Add(nodeRest)
	}
	if last != nil {
		r.status.LastError = last.Error()
		r.Log.Warn().Err(last).Str("peer", result.node).Int("extents", len(jobs)).Int("failed", failed).Msg("repair failed, will try again")
		return
	}
	r.Log.Info().Str("peer", result.node).Int("extents", len(jobs)).Msg("repaired extents")
}

func (r *Repairer) countHealed(task *proto.RepairTask) {
	for _, number := range task.GetExtent().GetDamagedShards() {
		if task.GetReencode() || number == task.GetShardNumber() {
			r.status.Healed[task.GetExtent().GetHolders()[number]]++
		}
	}
}

// postpone postpones the next attempt at an extent after a failure. It will then go to another node, if there is one.
func (r *Repairer) postpone(key extentKey, node string) {
	if len(r.failed) >= maxFailed {
		clear(r.failed)
	}
	before := r.failed[key]
	pause := loop.Backoff{First: extentRestMin, Max: extentRestMax}.After(before.Attempts + 1)
	nodes := before.Nodes
	if slices.Contains(nodes, node) { // It was tried again, so there is no other node.
		nodes = nil
	}
	r.failed[key] = layout.Failure{Attempts: before.Attempts + 1, Until: r.now().Add(pause), Nodes: append(nodes, node)}
}
