package metadata

import (
	"context"
	"errors"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// A blob that an image has as a layer gets a state, which says whether it has been read for its packages, and where their list is.
// The list is no blob: its extents belong to the layer, so nothing that counts, verifies or backs up blobs sees it.

const (
	// InventoryLevel is the level from which layers are read for their packages.
	InventoryLevel = 3
	// MaxListContentBytes bounds a list that is kept in its layer's state.
	MaxListContentBytes = 256
	// MaxListFilterBytes bounds the filter of any list.
	MaxListFilterBytes = 1536
	// MaxLayerReasonBytes bounds why a layer is not examined.
	MaxLayerReasonBytes = 300
	// MaxRetriedLayers bounds one call of RetryLayers.
	MaxRetriedLayers = 200
	// maxListBytes bounds a list in extents.
	maxListBytes = 32 << 20
	// maxLayerEvents bounds the repositories in which a layer that is not examined becomes an event.
	maxLayerEvents = 16
)

func init() {
	declareCommand((*commandTx).putLayerState, commandKind{level: InventoryLevel, atStandby: true})
	declareCommand((*commandTx).retryLayers, commandKind{level: InventoryLevel, atStandby: true})
}

// HasInventory reports whether layers are read in a cluster with these settings.
func HasInventory(s *proto.Settings) bool {
	if s != nil && s.Inventory != nil {
		return s.GetInventory()
	}
	return s.GetInventoryByDefault()
}

// layer returns a layer's state, or nil if it has none.
func (v view) layer(digest string) (*proto.LayerState, error) {
	return v.findRecord[*proto.LayerState](bucketLayers, keyOf(digest))
}

// changeLayer replaces a layer's state, and drops the old one's list. Either may be nil.
func (c *commandTx) changeLayer(digest string, old, next *proto.LayerState) error {
	if old != nil {
		if err := errors.Join(c.dropExtents(old.GetList().GetExtentIds()), c.count(bucketCluster, phaseCounters[old.GetPhase()], -1)); err != nil {
			return err
		}
	}
	if key := layerQueueKey(digest, old); key != nil {
		if err := c.Remove(bucketLayerQueue, key); err != nil {
			return err
		}
	}
	if next == nil {
		return c.Remove(bucketLayers, keyOf(digest))
	}
	next.Revision = c.At.LogIndex
	if key := layerQueueKey(digest, next); key != nil {
		if err := c.PutValue(bucketLayerQueue, key, nil); err != nil {
			return err
		}
	}
	return errors.Join(c.count(bucketCluster, phaseCounters[next.GetPhase()], 1), c.put(bucketLayers, keyOf(digest), next))
}

func (c *commandTx) putLayerState(command *proto.PutLayerState) error {
	if err := checkLayerState(command); err != nil {
		return err
	}
	digest, next := command.GetDigest(), pb.CloneOf(command.GetState())
	old, err := c.layer(digest)
	if err != nil {
		return err
	}
	if old == nil || old.GetRevision() != next.GetRevision() {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the state of layer %s", digest)
	}
	if err := c.checkExtents(command.GetExtents(), MaxInlineExtentEnd); err != nil { // At that offset none can be inline.
		return err
	}
	if next.List != nil {
		next.List.ExtentIds = idsOf(command.GetExtents())
	}
	owner := &proto.ExtentRecord{Owner: &proto.ExtentRecord_LayerDigest{LayerDigest: digest}}
	if err := errors.Join(c.changeLayer(digest, old, next), c.recordExtents(command.GetExtents(), owner)); err != nil || !command.GetAnnounce() {
		return err
	}
	return c.announceLayer(digest, next.GetReason())
}

// checkLayerState refuses states that no correct node proposes.
func checkLayerState(command *proto.PutLayerState) error {
	digest, state, list := command.GetDigest(), command.GetState(), command.GetState().GetList()
	size, ok := sizeOf(uint64(len(list.GetContent())), command.GetExtents())
	switch phase := state.GetPhase(); {
	case !isName(digest) || phaseCounters[phase] == "" || len(state.GetNodeId()) > nameBytes || len(list.GetDigest()) > nameBytes:
		return invalid("layer %q in phase %d", digest, phase)
	case len(state.GetReason()) > MaxLayerReasonBytes || len(list.GetContent()) > MaxListContentBytes || len(list.GetFilter()) > MaxListFilterBytes:
		return invalid("the state of layer %s is too large", digest)
	case !ok || size != list.GetSize() || size > maxListBytes || len(list.GetContent()) > 0 && len(command.GetExtents()) > 0:
		return invalid("the list of layer %s has %d bytes, but %d are given", digest, list.GetSize(), size)
	case phase == proto.LayerPhase_LAYER_PHASE_EXAMINED && list == nil:
		return invalid("layer %s is examined and has no list", digest)
	case phase == proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED && state.GetReason() == "":
		return invalid("layer %s is not examined and has no reason", digest)
	}
	return nil
}

func (c *commandTx) announceLayer(digest, reason string) error {
	repositories, _, err := c.Suffixes(bucketRepositoriesByBlob, span{Prefix: keyOf(digest, "")}, maxLayerEvents)
	if err != nil {
		return err
	}
	for _, repository := range repositories {
		change := &proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_LAYER_NOT_EXAMINED, Repository: repository, Subject: digest, Details: []string{reason}}
		if err := c.recordChange(change); err != nil {
			return err
		}
	}
	return nil
}

func (c *commandTx) retryLayers(command *proto.RetryLayers) error {
	digests := command.GetDigests()
	if len(digests) > MaxRetriedLayers || slices.ContainsFunc(digests, func(digest string) bool { return !isName(digest) }) {
		return invalid("give at most %d digests of layers", MaxRetriedLayers)
	}
	for _, digest := range digests {
		old, err := c.layer(digest)
		if err == nil && old != nil {
			c.result.Renewed++
			err = c.changeLayer(digest, old, c.waitingLayer(true))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropLayer drops the state and the list of a blob that goes, if it has them.
func (c *commandTx) dropLayer(digest string) error {
	if c.level < InventoryLevel {
		return nil
	}
	old, err := c.layer(digest)
	if err != nil || old == nil {
		return err
	}
	return c.changeLayer(digest, old, nil)
}

// replaceInList replaces an extent's id in the state of the layer that owns it.
func (c *commandTx) replaceInList(digest string, id []byte, next []*proto.Extent) error {
	var state proto.LayerState
	if err := c.MustRecord(bucketLayers, keyOf(digest), &state); err != nil {
		return err
	}
	ids, err := replaceID(state.GetList().GetExtentIds(), id, idsOf(next))
	if err != nil {
		return err
	}
	state.List.ExtentIds = ids
	return c.put(bucketLayers, keyOf(digest), &state)
}

// PutLayerState replaces the revision of a layer's state that it names. Errors: ErrChanged, also if the layer is gone,
// ErrHolderUnknown, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutLayerState(ctx context.Context, put *proto.PutLayerState) error {
	return s.submit(ctx, put)
}

// RetryLayers has at most MaxRetriedLayers layers read anew, and returns how many of them it knows. Errors: ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RetryLayers(ctx context.Context, digests []string) (int, error) {
	result, err := s.propose(ctx, &proto.Command{Body: &proto.Command_RetryLayers{RetryLayers: &proto.RetryLayers{Digests: digests}}})
	return int(result.GetRenewed()), err
}

// LocalLayer returns a layer's state on this node, or nil, and the extents of its list.
func (s *Store) LocalLayer(digest string) (state *proto.LayerState, extents []*proto.Extent, err error) {
	err = s.machine.view(func(v view) error {
		if state, err = v.layer(digest); err == nil {
			extents, err = v.extents(state.GetList().GetExtentIds())
		}
		return err
	})
	return state, extents, err
}

// LocalLostLists returns the layers whose lists have too few shards left, among some degraded extents, and the extent to go on after;
// nil at the end.
func (s *Store) LocalLostLists(after []byte) (digests []string, next []byte, err error) {
	err = s.machine.view(func(v view) error {
		ids, more, err := v.Suffixes(bucketDegraded, span{After: after}, MaxRetriedLayers)
		if err != nil {
			return err
		}
		for _, id := range ids {
			var record proto.ExtentRecord
			if err := v.MustRecord(bucketExtents, []byte(id), &record); err != nil {
				return err
			}
			missing := missingShards(record.GetExtent(), map[string]bool{"": true})
			if record.GetLayerDigest() != "" && missing > int(record.GetExtent().GetLayout().GetParityShards()) {
				digests = append(digests, record.GetLayerDigest())
			}
		}
		if more {
			next = []byte(ids[len(ids)-1])
		}
		return nil
	})
	return digests, next, err
}

// LocalOutdatedLayers looks at the states that follow a digest, and returns those whose list is by a reader before a version. next is
// the digest to go on after; empty at the end.
func (s *Store) LocalOutdatedLayers(version uint32, after string) (layers []QueuedLayer, next string, err error) {
	const page = 500
	err = s.machine.view(func(v view) error {
		digests, more, err := v.Suffixes(bucketLayers, span{After: []byte(after)}, page)
		if err != nil {
			return err
		}
		for _, digest := range digests {
			state, err := v.layer(digest)
			if err != nil {
				return err
			}
			if list := state.GetList(); list != nil && list.GetReaderVersion() < version {
				layers = append(layers, QueuedLayer{Digest: digest, State: state})
			}
		}
		if more {
			next = digests[len(digests)-1]
		}
		return nil
	})
	return layers, next, err
}
