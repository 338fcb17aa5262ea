// Package rescue brings back the writes that one node has acknowledged and its cluster has lost (docs/recover.md#rescue-lost-writes).
//
// The node's log and state are set aside, and the node runs on the cluster's. What the old state has and the cluster lacks is then
// pushed again, as a client would push it. A rescue remembers no progress: each run compares the two states anew, so it can be
// cut off anywhere.
package rescue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/proto"
)

// ErrIncomplete says that some of the lost writes are still missing.
var ErrIncomplete = errors.New("not everything was brought back")

// Rescue is the work on a node that Begin has prepared, and that runs and has caught up.
type Rescue struct {
	Folder *datafolder.Folder
	Store  *metadata.Store
	Blobs  *blobstore.Store
	// Reachable reports whether the node with an id answers.
	Reachable func(id string) bool
	// Registry is the node's handler for clients.
	Registry http.Handler
	Log      zerolog.Logger
	// Out gets the report.
	Out io.Writer
}

// Run brings the lost writes back, or with discard gives them up, and ends the rescue. After an error the rescue goes on, and the
// cluster keeps all shards. Error: ErrIncomplete, among others.
func (r *Rescue) Run(ctx context.Context, discard bool) (err error) {
	report, err := openReport(r.Folder, r.Out)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, report.close()) }()
	if discard {
		report.say("The lost writes that have not been brought back are given up.")
	} else if err := r.bringBackAll(ctx, report); err != nil {
		return err
	}
	if err := r.mark(ctx, false); err != nil {
		return err
	}
	kept, err := finish(r.Folder)
	if err != nil {
		return err
	}
	report.say("The rescue is complete. Start this node with 'atoll serve', as before.")
	report.say("This report and the old log and state are in %s, which you may delete.", kept)
	return nil
}

// mark tells the cluster whether to keep all shards for this node's lost writes.
func (r *Rescue) mark(ctx context.Context, lost bool) error {
	if err := r.Store.SetLostWrites(ctx, r.Folder.Identity.ID, lost); err != nil {
		return fmt.Errorf("tell the cluster whether this node has lost writes: %w", err)
	}
	return nil
}

func (r *Rescue) bringBackAll(ctx context.Context, report *report) error {
	if err := r.mark(ctx, true); err != nil { // The leader may have missed it.
		return err
	}
	dirs, err := setAside(r.Folder)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		old, err := openOld(r.Folder, dir, r.Log, report)
		if err != nil {
			return fmt.Errorf("read the old log and state in %s: %w; 'atoll node rescue --discard' goes on without them", dir, err)
		}
		if err := errors.Join(r.bringBack(ctx, old, report), old.Close()); err != nil {
			return err
		}
	}
	return report.conclude()
}

// bringBack pushes what one old state has and the cluster lacks.
func (r *Rescue) bringBack(ctx context.Context, old *metadata.Archive, report *report) error {
	// In this order, a deletion that shows in the difference is also on the record that the fork is read from.
	difference, err := old.Difference(ctx, r.Store)
	if err != nil {
		return fmt.Errorf("compare the old state with the cluster's: %w", err)
	}
	parted, err := readFork(ctx, old.Store, r.Store)
	if err != nil {
		return fmt.Errorf("compare the old record of changes with the cluster's: %w", err)
	}
	if parted.uncertain {
		report.say("The cluster's record of changes no longer reaches back to the lost writes. So no existing tag is moved, " +
			"and images that were deleted before that record begins may come back.")
	}
	if err := repeatRevocations(ctx, old.Store, r.Store, parted, report); err != nil {
		return err
	}
	if err := bringBackProjects(ctx, old.Store, r.Store, parted.lost, report); err != nil {
		return err
	}
	operator := login.Identity{Method: login.MethodOperator, Presented: true}
	target, err := live.Cluster(inprocess.URL, &http.Client{Transport: inprocess.Transport{Handler: r.Registry, Who: operator}})
	if err != nil {
		return err
	}
	p := &pusher{old: old, cluster: r.Store, shards: r.Blobs, target: target, judge: newJudge(parted), report: report, silent: r.silentNodes}
	if err := p.pushAll(ctx, difference); err != nil {
		return err
	}
	for _, change := range notRepeated(parted.lost) {
		detail, err := contrast(change, old.Store, r.Store)
		if err != nil {
			return fmt.Errorf("compare the old state with the cluster's: %w", err)
		}
		report.line(outcomeNotRepeated, describe(change), detail)
	}
	return nil
}

// silentNodes returns the names of the other data nodes that don't answer.
func (r *Rescue) silentNodes() (names []string) {
	for _, n := range r.Store.LocalNodes() {
		if n.GetState() != proto.NodeState_NODE_STATE_REMOVED && !n.GetWitness() && n.GetId() != r.Folder.Identity.ID && !r.Reachable(n.GetId()) {
			names = append(names, n.GetName())
		}
	}
	slices.Sort(names)
	return names
}
