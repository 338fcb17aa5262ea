package refill

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/task"
	"github.com/atollregistry/atoll/node/recovery/verify"
	"github.com/atollregistry/atoll/proto"
)

// Register adds the route that starts a task.
func (r *Refiller) Register(a *api.API, operations *operator.Operations) {
	g := api.Group{API: a, Store: r.Store}
	tasks.Refill.HandlePointer(g, func(ctx context.Context, in *tasks.RefillInput) (*tasks.Task, error) {
		if err := r.checkTask(ctx, in.From); err != nil {
			return nil, err
		}
		about := strings.TrimSpace("refill " + in.From)
		return operations.StartTask(ctx, tasks.TaskRefill, about, func(ctx context.Context, t *task.Task) error {
			return r.tryAll(ctx, in.From, t)
		})
	})
}

func (r *Refiller) checkTask(ctx context.Context, dir string) error {
	isThisWitness := func(node *proto.Node) bool { return node.Id == r.Peers.Self() && node.Witness }
	switch {
	case dir == "":
		return nil
	case api.CallerOf(ctx).Method != login.MethodOperator: // Whoever operates the cluster need not have access to its machines.
		return api.Invalid("a node reads a folder only when asked through its socket: run the command on its machine, with --data")
	case !filepath.IsAbs(dir):
		return api.Invalid("%q is no absolute path", dir)
	case slices.ContainsFunc(r.Peers.Members(), isThisWitness):
		return api.Invalid("this node is a witness, and takes no shards: show the folder to another node")
	}
	return nil
}

// tryAll tries all sources for all lost blobs, as an operator's task. dir is an old folder to search first, or empty. The task counts
// the blobs that were stored again, and its faults are those that stay lost.
//
// Reading all blobs takes long, so that comes last, and only if the task would otherwise succeed.
func (r *Refiller) tryAll(ctx context.Context, dir string, t *task.Task) error {
	var done tally
	if err := r.tryLost(ctx, dir, firstStripes, t, &done); err != nil || done.faults > 0 {
		return err
	}
	return r.tryLost(ctx, dir, allBytes, t, &done)
}

// tally counts the outcomes of a task.
type tally struct{ blobs, bytes, faults uint64 }

func (r *Refiller) tryLost(ctx context.Context, dir string, depth depth, t *task.Task, done *tally) error {
	lost, err := r.recordAll(ctx, depth, t)
	if err != nil || depth == allBytes && len(lost) == 0 {
		return err
	}
	sources := r.sources
	skipped := ""
	if dir != "" {
		folder, err := r.newOldFolder(lost)
		if err == nil {
			err = folder.search(ctx, dir)
		}
		if err != nil {
			return err
		}
		skipped = folder.describeSkipped("")
		sources = append([]Source{{Name: OldFolder, Copy: folder.copy}}, sources...)
	}
	for i, digest := range lost {
		stopTelling := loop.Start(ctx, func(ctx context.Context) {
			for range loop.Ticks(ctx, time.Second) {
				loss, _ := r.Store.LocalLoss(digest) // A damaged state ends the node.
				t.Describe(fmt.Sprintf("blob %d of %d: %s", i+1, len(lost), cmp.Or(describeObstacle(loss), "trying its sources")))
			}
		})
		result := r.attempt(ctx, digest, sources)
		stopTelling()
		_ = r.record(ctx, digest, result) // The leader's next attempt does that too.
		if skipped != "" && len(result.tried) > 0 {
			result.tried = append(result.tried, &proto.TriedSource{Source: OldFolder, Failure: skipped})
		}
		blob, err := r.Store.StoredBlob(ctx, digest)
		switch {
		case metadata.IsAbsent(err):
		case err != nil:
			return err
		case len(result.tried) == 0 && r.probe(ctx, digest, depth) == nil:
			done.blobs++
			done.bytes += blob.GetSize()
			t.Progress(done.blobs, 0, done.bytes)
		default:
			done.faults++
			fault, err := verify.BlobFault(ctx, r.Store, digest, r.explain(digest, result))
			if err != nil {
				return err
			}
			fault.Tried = metadata.DescribeTried(result.tried)
			t.Found(verify.TaskFault(fault))
		}
	}
	return ctx.Err()
}

// explain says why a blob still can't be read after an attempt, and what to do.
func (r *Refiller) explain(digest string, result outcome) string {
	breaks, _ := r.Store.BreaksImages(digest) // A damaged state ends the node.
	switch {
	case slices.ContainsFunc(result.tried, wasNotStored):
		return "it can't be stored again yet: start or add nodes, or make room, and the refill begins by itself"
	case len(result.tried) == 0:
		return "too few of its shards can be read, and no source was tried: run this again once their nodes are down"
	case breaks:
		return "too few of its shards are left, and no source has it: push the images again, or show the node an old disk with --from"
	}
	return "too few of its shards can be read, and no copy is known: bring back the nodes and disks that 'atoll status' misses"
}

// recordAll returns the blobs that are lost or unreadable, once each has its Loss. It reads the suspects, or all bytes of all blobs.
func (r *Refiller) recordAll(ctx context.Context, depth depth, t *task.Task) ([]string, error) {
	if err := r.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	always := func(string) bool { return true }
	blobs, _, err := r.Store.FindLostWithout(ctx, func(id string) bool { return depth == allBytes || r.isAbsent(id) })
	if err != nil {
		return nil, err
	}
	lost := r.judgeAll(ctx, blobs, depth, always, t.Describe)
	if err := r.Store.ReviewLosses(ctx, lost); err != nil {
		return nil, err
	}
	return lost, r.Store.CatchUp(ctx)
}
