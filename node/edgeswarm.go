package node

import (
	"context"
	"io"
	"net/http"

	"golang.org/x/sync/semaphore"

	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/node/edge/edgehub"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/node/edge/swarm"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// trackerTopic is under which nodes relay the reports of edges.
	trackerTopic = "track"
	// maxEdgeStreams bounds the blobs that a node sends to edges at a time. Each has a frame in memory, and further ones wait.
	maxEdgeStreams = 1024
)

// serveSwarms adds the routes by which edges get blobs, and learn which neighbour has them.
func serveSwarms(c *core, hub *edgehub.Hub) {
	rank := func(key string) []string { return rankTrackers(c, key) }
	tracker := swarm.NewTracker(rank, func(ctx context.Context, node string, question []byte) ([]byte, error) {
		return hub.Ask(ctx, node, trackerTopic, question)
	})
	hub.Answer(trackerTopic, tracker.Answer)
	streams := semaphore.NewWeighted(maxEdgeStreams)
	hub.Handle("POST "+swarm.PathFrames, func(w http.ResponseWriter, r *http.Request, caller *edgehub.Caller) error {
		return seed(c, hub, w, r, caller, streams)
	})
	hub.Handle("POST "+swarm.PathTrack, func(w http.ResponseWriter, r *http.Request, caller *edgehub.Caller) error {
		var progress swarm.Progress
		if err := edgewire.ReadJSON(w, r, &progress); err != nil {
			return err
		}
		blob, err := hub.Granted(r.Context(), caller, progress.Grant)
		if err != nil {
			return err
		}
		if caller.HasRetiredKey() {
			return edgewire.WriteJSON(w, swarm.Assignment{}) // It reads from the cluster.
		}
		assignment, err := tracker.Assign(r.Context(), caller.Authority, caller.Edge, caller.Epoch(), swarmBlob(blob), progress.Report)
		if err != nil {
			return err
		}
		return edgewire.WriteJSON(w, assignment)
	})
}

func swarmBlob(blob *atoll.Blob) swarm.Blob {
	return swarm.Blob{Digest: blob.GetDigest(), Size: blob.GetSize()}
}

// rankTrackers returns the nodes that answer, in the order in which they are responsible for a swarm.
func rankTrackers(c *core, key string) []string {
	ids := []string{c.peers.Self()}
	for _, node := range c.store.LocalNodes() {
		serves := node.GetState() != atoll.NodeState_NODE_STATE_REMOVED && !node.GetWitness()
		if id := node.GetId(); id != c.peers.Self() && serves && c.peers.Reachable(id) {
			ids = append(ids, id)
		}
	}
	upstream.Rank(ids, key)
	return ids
}

// seed sends an edge the frames of a blob.
func seed(c *core, hub *edgehub.Hub, w http.ResponseWriter, r *http.Request, caller *edgehub.Caller, streams *semaphore.Weighted) error {
	var want swarm.Want
	if err := edgewire.ReadJSON(w, r, &want); err != nil {
		return err
	}
	if err := streams.Acquire(r.Context(), 1); err != nil {
		return err
	}
	defer streams.Release(1)
	blob, err := hub.Granted(r.Context(), caller, want.Right)
	if err != nil {
		return err
	}
	open := func(offset, length uint64) (io.ReadCloser, error) {
		return c.blobs.Pull(r.Context(), blob.GetDigest(), blob.GetExtents(), offset, length, false)
	}
	err = swarm.Seed(w, caller.Authority, swarmBlob(blob), want, open, func() bool { return hub.StillAdmits(caller) })
	if err != nil && r.Context().Err() == nil {
		log := c.component("edges")
		log.Warn().Err(err).Str("blob", blob.GetDigest()).Stringer("edge", caller).Msg("cannot send a blob to an edge")
	}
	return nil // The answer has begun.
}
