package events

import (
	"strings"

	"github.com/atollregistry/atoll/metadata"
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

// LostLayer is a blob that has too few shards, and of which no other copy was found, or a part of an index that a client has deleted.
type LostLayer struct {
	Digest string   `json:"digest"`
	Tags   []string `json:"tags,omitempty" doc:"Some of the image's tags."`
	Tried  []string `json:"tried,omitempty" doc:"The kinds of sources that were tried, such as caches or backups."`
}

func lostLayerOf(change *proto.Change) *LostLayer {
	if change.GetAction() != proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN {
		return nil
	}
	lost := &LostLayer{Digest: change.GetSubject()}
	lost.Tags, lost.Tried = metadata.DetailsOfLoss(change)
	return lost
}
