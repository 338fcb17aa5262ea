package inventory

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// rereadPauses are those after passes that have met outdated layers, some of which may be left.
var rereadPauses = loop.Backoff{First: time.Minute, Max: 24 * time.Hour}

// rereading is a node's pass over all layers, for those that an older reader has read. Each keeps its list until one command replaces
// it. So there is no claim: the nodes divide the layers by digest.
type rereading struct {
	// share is what is left of this node's layers on the last page, which ends at the digest after.
	share []metadata.QueuedLayer
	after string
	// nextPage is when the pass goes on, or the next one begins.
	nextPage time.Time
	pause    time.Duration
	// outdated counts what this pass has met. done is set by a pass that meets none.
	outdated int
	done     bool
}

// reread reads some outdated layers, and reports whether more are due. It returns soon, since new layers come first.
func (r *Reader) reread(ctx context.Context, c *child) (more bool, err error) {
	pass := &r.rereading
	if pass.done || !r.Inventory.On() {
		return false, nil
	}
	if len(pass.share) == 0 && time.Now().After(pass.nextPage) {
		if err := r.turnPage(ctx); err != nil {
			return false, err
		}
	}
	var results []*proto.PutLayerState
	for began := time.Now(); len(pass.share) > 0 && len(results) < metadata.MaxBatchedLayers && time.Since(began) < lookInterval; {
		if result := r.readAgain(ctx, c, pass.share[0]); result != nil {
			results = append(results, result)
		}
		pass.share = pass.share[1:]
	}
	if len(results) > 0 {
		if err := r.record(ctx, results...); err != nil && !errors.Is(err, metadata.ErrChanged) {
			return false, err
		}
	}
	return len(pass.share) > 0, nil
}

func (r *Reader) turnPage(ctx context.Context) error {
	pass := &r.rereading
	pass.nextPage = time.Now().Add(lookInterval / 2)
	if r.Inventory.store.CatchUp(ctx) != nil {
		return nil //nolint:nilerr // Without a quorum nothing can be recorded, and the status says that.
	}
	layers, next, err := r.Inventory.store.LocalOutdatedLayers(readerVersion, pass.after)
	if err != nil {
		return err
	}
	pass.outdated += len(layers)
	pass.share = r.ownShare(layers)
	pass.after = next
	if next == "" {
		pass.done = pass.outdated == 0
		pass.outdated = 0
		pass.pause = max(rereadPauses.First, rereadPauses.Next(pass.pause))
		pass.nextPage = time.Now().Add(pass.pause)
	}
	return nil
}

// ownShare returns the layers that fall to this node, among those that read and answer.
func (r *Reader) ownShare(layers []metadata.QueuedLayer) []metadata.QueuedLayer {
	var readers []string
	for _, node := range r.Inventory.store.LocalNodes() {
		if !node.GetWitness() && r.answers(node.GetId()) {
			readers = append(readers, node.GetId())
		}
	}
	return slices.DeleteFunc(layers, func(layer metadata.QueuedLayer) bool {
		return len(readers) == 0 || readers[crc32.ChecksumIEEE([]byte(layer.Digest))%uint32(len(readers))] != r.Self
	})
}

// readAgain returns a layer's state with a new list, or nil if the old one has to stay.
func (r *Reader) readAgain(ctx context.Context, c *child, layer metadata.QueuedLayer) *proto.PutLayerState {
	bounded, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	result, err := r.read(bounded, c, layer)
	if err != nil {
		if ctx.Err() == nil {
			r.Log.Info().Err(err).Str("layer", layer.Digest).Msg("can't read a layer again, so it keeps its list for now")
		}
		return nil
	}
	result.Announce = result.GetAnnounce() && layer.State.GetPhase() == proto.LayerPhase_LAYER_PHASE_EXAMINED
	return result
}
