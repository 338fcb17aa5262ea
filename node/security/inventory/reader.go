package inventory

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// readerVersion is stored with each list. It rises when package unpack learns to find more.
	readerVersion = 3
	// completeVersion is the first whose lists have all packages. They don't say yet which are private.
	completeVersion = 2
	// maxTries bounds how often nodes begin to read a layer. The pause after a try is firstPause, and four times that after each next.
	maxTries   = 5
	firstPause = 30 * time.Second
	// suspectTries is after how many tries no other layer begins beside one whose node has stopped. If it was the cause, they would use
	// up their tries too.
	suspectTries = 2
	// claimTime is the time after which a claim is taken over, even if its node answers.
	claimTime = readTime + 5*time.Minute
	// lookInterval is the longest pause between two looks at the queues, and minLookInterval the shortest while they are empty.
	lookInterval    = time.Second
	minLookInterval = 50 * time.Millisecond
	// choices is among how many of a queue's first layers a node picks a batch, and maxClaims how many claims it checks.
	choices   = 2 * metadata.MaxBatchedLayers
	maxClaims = 1000
	// tarBlockBytes is the size of a tar's first header.
	tarBlockBytes = 512
)

// errNodeStopped ends the reason of a layer whose last try had no result, so that it may be what has ended the node.
var errNodeStopped = errors.New("the node that was reading it has stopped")

// Reader is one node's share of reading layers.
type Reader struct {
	Inventory *Inventory
	// Program is the path of a program that calls unpack.Main, with the arguments that make it do so. Dir is for its temporary files.
	Program []string
	Dir     string
	// Memory returns how many bytes all processes of that program can have, or 0 for no limit. It may be nil.
	Memory func() int64
	// Self is this node's id.
	Self string
	// Room returns how many bytes the disk of Dir can spare.
	Room func() uint64
	Now  func() time.Time
	Log  zerolog.Logger
	// Metrics counts its work.
	Metrics *Metrics

	// Only the goroutine of Run uses these.
	children children
	// hurried counts the awaited batches in a row.
	hurried   int
	rereading rereading
	// projects are those of new layers, by their digests.
	projects map[string]string
}

// Run hands layers to children until ctx ends.
func (r *Reader) Run(ctx context.Context) error {
	_ = os.RemoveAll(r.Dir) // It is left by a crash, and the next read tries again.
	r.children = r.newChildren()
	defer r.children.end()
	for ctx.Err() == nil {
		r.children.collect()
		changed := r.Inventory.store.MoreChanges()
		more, err := r.dispatch(ctx)
		if more {
			continue
		}
		if err != nil {
			r.logUnrecorded(ctx, err)
			changed = nil
		}
		select {
		case <-ctx.Done():
		case <-loop.Tick(lookInterval):
		case c := <-r.children.finished:
			r.children.takeBack(c)
		case <-changed:
			_ = loop.Sleep(ctx, minLookInterval) // The loop sees the end.
		}
	}
	return nil
}

// dispatch begins the next batch if a child is free, and reports whether more may be due.
func (r *Reader) dispatch(ctx context.Context) (more bool, _ error) {
	if busy := len(r.children.busy); busy > 0 && busy >= r.resources().children() {
		return false, nil
	}
	due, err := r.dueLayers()
	if err != nil {
		return false, err
	}
	if len(due) == 0 {
		return r.reread(ctx, r.children.next())
	}
	batch := r.pickBatch(due)
	if err := r.begin(ctx, batch); err != nil && !errors.Is(err, metadata.ErrChanged) { // Otherwise another node has taken over.
		return false, err
	}
	if len(batch) == len(due) {
		_ = loop.Sleep(ctx, gatherTime) // Run sees the end.
	}
	return true, nil
}

// begin claims a batch, and has a child read it.
func (r *Reader) begin(ctx context.Context, batch []metadata.QueuedLayer) error {
	tries := batch[0].State.GetTries() // A layer that was tried comes alone.
	if tries >= maxTries {
		return r.record(ctx, r.failure(batch[0], errNodeStopped))
	}
	claimed, err := r.claim(ctx, batch)
	if len(claimed) == 0 {
		return err
	}
	if tries >= suspectTries && !isWaiting(batch[0].State) {
		return r.examine(ctx, r.children.next(), claimed)
	}
	r.children.start(claimed, func(c *child) { r.logUnrecorded(ctx, r.examine(ctx, c, claimed)) })
	return nil
}

func (r *Reader) logUnrecorded(ctx context.Context, err error) {
	if err != nil && !errors.Is(err, metadata.ErrChanged) && ctx.Err() == nil {
		r.Log.Warn().Err(err).Msg("can't record the reading of a layer, will try again")
	}
}

func (r *Reader) countAttempt(size uint64, cpu time.Duration) {
	r.Metrics.bytes.Add(float64(size))
	r.Metrics.cpu.Add(cpu.Seconds())
}

// dueLayers returns layers to read: those whose reader has gone, or else awaited ones, those of new images, or those of the backlog.
func (r *Reader) dueLayers() ([]metadata.QueuedLayer, error) {
	if !r.Inventory.On() {
		return nil, nil
	}
	now := r.Now().UnixMilli()
	if due, err := r.dueIn(metadata.LayersReading, maxClaims, now); err != nil || len(due) > 0 {
		return due, err
	}
	if due, err := r.awaitedLayers(now); err != nil || len(due) > 0 && r.hurried < maxHurried {
		r.hurried++
		return due, err
	}
	r.hurried = 0
	if due, err := r.newLayers(now); err != nil || len(due) > 0 {
		return due, err
	}
	return r.dueIn(metadata.LayersBacklog, choices, now)
}

// dueIn returns those of a queue's first layers that are due, in random order, so that nodes seldom collide.
func (r *Reader) dueIn(queue metadata.LayerQueue, limit int, now int64) ([]metadata.QueuedLayer, error) {
	layers, err := r.Inventory.store.LocalLayerQueue(queue, nil, limit)
	if err != nil {
		return nil, err
	}
	return shuffled(slices.DeleteFunc(layers, func(l metadata.QueuedLayer) bool { return r.children.have(l.Digest) || !r.isDue(l.State, now) })), nil
}

func (r *Reader) isDue(state *proto.LayerState, now int64) bool {
	if state.GetPhase() == proto.LayerPhase_LAYER_PHASE_READING && (state.GetNodeId() == r.Self || !r.answers(state.GetNodeId())) {
		return true
	}
	// The time of a layer that was never tried is the state's, which may be ahead of this node's.
	return state.GetTries() == 0 || state.GetTimeUnixMs() <= now
}

// answers reports whether a node answers the leader. By their own heartbeats, two nodes with a broken link between them would take a
// layer from each other until it is given up.
func (r *Reader) answers(id string) bool {
	return slices.ContainsFunc(r.Inventory.store.LocalNodes(), func(node *proto.Node) bool {
		return node.GetId() == id && node.GetState() != proto.NodeState_NODE_STATE_REMOVED && node.GetLiveness() == proto.Liveness_LIVENESS_UNSPECIFIED
	})
}
