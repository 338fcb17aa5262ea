package inventory

import (
	"context"
	"errors"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// A batch is the layers that a node claims with one command, and whose results it records with another.

const (
	// smallLayerBytes is the largest layer that shares a batch. For larger ones, reading costs more than the commands.
	smallLayerBytes = 1 << 20
	// batchTime bounds the reading of several layers, so that a bomb does not hold up the others.
	batchTime = 20 * time.Second
	// gatherTime is the pause after a batch that has emptied its queue, in which the next one gathers.
	gatherTime = 200 * time.Millisecond
	// giveBackTime bounds how long a node that stops tries to give its claims back.
	giveBackTime = time.Second
)

// pickBatch returns the first layer, and the next ones that may share its batch.
func (r *Reader) pickBatch(due []metadata.QueuedLayer) []metadata.QueuedLayer {
	batch := []metadata.QueuedLayer{due[0]}
	if !r.mayShareBatch(batch[0]) {
		return batch
	}
	for _, layer := range due[1:] {
		if len(batch) < metadata.MaxBatchedLayers && r.mayShareBatch(layer) {
			batch = append(batch, layer)
		}
	}
	return batch
}

// mayShareBatch is true only before the first try, so that a layer which holds up its batch does so once.
func (r *Reader) mayShareBatch(layer metadata.QueuedLayer) bool {
	if layer.State.GetTries() > 0 {
		return false
	}
	blob, err := r.Inventory.store.LocalLayerBlob(layer.Digest)
	return err == nil && blob.GetSize() <= smallLayerBytes
}

// claim counts a try for each layer, and keeps other nodes off it. It returns those for which this node was first.
func (r *Reader) claim(ctx context.Context, batch []metadata.QueuedLayer) (claimed []metadata.QueuedLayer, err error) {
	claims := make([]*proto.PutLayerState, len(batch))
	for i, layer := range batch {
		state := pb.CloneOf(layer.State)
		state.Phase = proto.LayerPhase_LAYER_PHASE_READING
		state.NodeId = r.Self
		state.TimeUnixMs = r.Now().Add(claimTime).UnixMilli()
		state.Tries++
		claims[i] = &proto.PutLayerState{Digest: layer.Digest, State: state}
	}
	if err := r.putStates(ctx, claims); err != nil && !errors.Is(err, metadata.ErrChanged) {
		return nil, err
	}
	store := r.Inventory.store
	if err := store.CatchUp(ctx); err != nil { // The answer may come before this node has the command.
		return nil, err
	}
	for _, layer := range batch {
		if layer.State, _, err = store.LocalLayer(layer.Digest); err != nil {
			return nil, err
		}
		if layer.State.GetNodeId() == r.Self && layer.State.GetPhase() == proto.LayerPhase_LAYER_PHASE_READING {
			claimed = append(claimed, layer)
		}
	}
	return claimed, nil
}

// giveBack undoes claims after ctx has ended. A node that stops in order was not ended by these layers, so their try does not count.
func (r *Reader) giveBack(ctx context.Context, claimed []metadata.QueuedLayer) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), giveBackTime)
	defer cancel()
	puts := make([]*proto.PutLayerState, len(claimed))
	for i, layer := range claimed {
		puts[i] = r.ending(layer, proto.LayerPhase_LAYER_PHASE_WAITING, "")
		puts[i].State.Tries--
	}
	return r.putStates(ctx, puts)
}

// putStates proposes one command. That for a single layer works at every level.
func (r *Reader) putStates(ctx context.Context, puts []*proto.PutLayerState) error {
	if len(puts) == 1 {
		return r.Inventory.store.PutLayerState(ctx, puts[0])
	}
	return r.Inventory.store.PutLayerStates(ctx, puts)
}
