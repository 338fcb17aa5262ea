package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

const (
	// LayerBatchLevel is the level from which one command changes the states of several layers, and an empty list has no bytes.
	LayerBatchLevel = 4
	// MaxBatchedLayers bounds one call of PutLayerStates.
	MaxBatchedLayers = 32
)

func init() {
	declareCommand((*commandTx).putLayerStates, commandKind{level: LayerBatchLevel, atStandby: true})
}

func (c *commandTx) putLayerStates(command *proto.PutLayerStates) error {
	if len(command.GetStates()) > MaxBatchedLayers {
		return invalid("give at most %d states of layers", MaxBatchedLayers)
	}
	for _, put := range command.GetStates() {
		if err := checkLayerState(put); err != nil {
			return err
		}
		old, err := c.layer(put.GetDigest())
		if err != nil {
			return err
		}
		if old == nil || old.GetRevision() != put.GetState().GetRevision() {
			continue
		}
		if err := c.putLayerState(put); err != nil {
			return err
		}
	}
	return nil
}

// PutLayerStates is PutLayerState for at most MaxBatchedLayers layers. It skips those that have changed or are gone. Errors:
// ErrHolderUnknown, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutLayerStates(ctx context.Context, puts []*proto.PutLayerState) error {
	return s.submit(ctx, &proto.PutLayerStates{States: puts})
}

// LocalLayerBlob returns a layer's blob from this node's state. Error: ErrBlobUnknown.
func (s *Store) LocalLayerBlob(digest string) (*proto.Blob, error) {
	return s.readLocal(func(v view) (*proto.Blob, error) {
		known, err := v.Has(bucketBlobs, keyOf(digest))
		if err != nil {
			return nil, err
		}
		if !known {
			return nil, ErrBlobUnknown
		}
		return v.blob(digest)
	})
}
