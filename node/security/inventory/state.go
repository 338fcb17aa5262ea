package inventory

import (
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// judge says what the records of a layer mean to people.
type judge struct {
	// off says why no layers are read; empty if they are.
	off string
	// cached reports whether a repository is filled from an upstream.
	cached func(repository string) bool
}

func (i *Inventory) newJudge() judge {
	return judge{off: i.whyOff(), cached: i.store.LocalPolicy().Cached}
}

// whyOff says why the cluster reads no layers, and what to do; empty if it does.
func (i *Inventory) whyOff() string {
	if !i.On() {
		return "this cluster reads no layers: an operator can turn that on with 'atoll cluster settings set inventory true'"
	}
	return ""
}

func (j judge) layer(repository string, layer metadata.ImageLayer) (state packages.State, reason string) {
	switch mediaType, phase := layer.GetMediaType(), layer.State.GetPhase(); {
	case strings.HasSuffix(mediaType, "+encrypted"):
		return packages.NotExamined, "it is encrypted"
	case !metadata.IsReadableLayer(mediaType):
		return packages.NotExamined, fmt.Sprintf("its media type %.100q is not that of a file system", mediaType)
	case !layer.Linked && (strings.Contains(mediaType, ".foreign.") || strings.Contains(mediaType, ".nondistributable.")):
		return packages.NotExamined, "it is a foreign layer, which is stored elsewhere"
	case !layer.Linked && j.cached(repository):
		return packages.NotExamined, "it has not been fetched from the upstream yet: pull the image"
	case !layer.Linked:
		return packages.NotExamined, "it is stored elsewhere, or was deleted from this repository"
	case phase == proto.LayerPhase_LAYER_PHASE_EXAMINED:
		return packages.Examined, ""
	case phase == proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED:
		return packages.NotExamined, layer.State.GetReason()
	case j.off != "":
		return packages.NotExamined, j.off
	case phase == proto.LayerPhase_LAYER_PHASE_READING:
		return packages.Waiting, "it is being read"
	case layer.State.GetReason() != "":
		return packages.Waiting, "it will be tried again: " + layer.State.GetReason()
	}
	return packages.Waiting, "it has not been read yet"
}

// worse returns the state of an image that has layers in two states.
func worse(a, b packages.State) packages.State {
	if a == packages.NotExamined || b == packages.Examined {
		return a
	}
	return b
}
