package events

import (
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// FailedLayer is a layer that could not be read for its packages.
type FailedLayer struct {
	Digest string `json:"digest"`
	Reason string `json:"reason"`
}

func failedLayerOf(change *proto.Change) *FailedLayer {
	if change.GetAction() != proto.ChangeAction_CHANGE_ACTION_LAYER_NOT_EXAMINED {
		return nil
	}
	return &FailedLayer{change.GetSubject(), strings.Join(change.GetDetails(), " ")}
}
