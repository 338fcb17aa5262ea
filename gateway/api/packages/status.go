package packages

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// namedRepositories is how many repositories are named for a layer.
const namedRepositories = 3

// Status says how far the cluster has come with reading layers.
type Status struct {
	On          bool   `json:"on" doc:"The setting inventory."`
	CatchingUp  bool   `json:"catching_up" doc:"Layers of older images have yet to be counted."`
	Examined    uint64 `json:"examined"`
	Waiting     uint64 `json:"waiting"`
	Reading     uint64 `json:"reading"`
	NotExamined uint64 `json:"not_examined"`
}

// UnexaminedLayer is a layer that was given up.
type UnexaminedLayer struct {
	Digest       string    `json:"digest"`
	Reason       string    `json:"reason"`
	Time         time.Time `json:"time"`
	Repositories []string  `json:"repositories" doc:"Some that have it."`
}

// Retry names layers that are to be read anew.
type Retry struct {
	Layers []string `json:"layers,omitempty" maxItems:"200" doc:"Their digests. Without any, all layers that were given up."`
}

// Retried counts the layers that wait again.
type Retried struct {
	Layers int `json:"layers"`
}

func (r *routes) status(ctx context.Context, _ *struct{}) (*Status, error) {
	if err := r.store.CatchUpForNames(ctx); err != nil {
		return nil, err
	}
	counts, err := r.store.LocalLayerCounts()
	return &Status{
		On: metadata.HasInventory(r.store.LocalSettings()), CatchingUp: counts.CatchingUp,
		Examined: counts.Examined, Waiting: counts.Waiting, Reading: counts.Reading, NotExamined: counts.NotExamined,
	}, err
}

func (r *routes) unexamined(ctx context.Context, in *api.Page) (*api.List[UnexaminedLayer], error) {
	var after *metadata.QueuedLayer
	if in.After != "" {
		ms, digest, _ := strings.Cut(in.After, ",")
		unixMS, err := strconv.ParseInt(ms, 10, 64)
		if err != nil {
			return nil, ErrPlace
		}
		after = &metadata.QueuedLayer{Digest: digest, State: &proto.LayerState{TimeUnixMs: unixMS}}
	}
	if err := r.store.CatchUpForNames(ctx); err != nil {
		return nil, err
	}
	layers, err := r.store.LocalLayerQueue(metadata.LayersNotExamined, after, in.Limit+1)
	if err != nil {
		return nil, err
	}
	list := &api.List[UnexaminedLayer]{Items: []UnexaminedLayer{}}
	if len(layers) > in.Limit {
		layers = layers[:in.Limit]
		list.Next = fmt.Sprint(layers[in.Limit-1].State.GetTimeUnixMs(), ",", layers[in.Limit-1].Digest)
	}
	for _, layer := range layers {
		repositories, _, err := r.store.BlobRepositories(ctx, layer.Digest, "", namedRepositories)
		if err != nil {
			return nil, err
		}
		list.Items = append(list.Items, UnexaminedLayer{
			layer.Digest, layer.State.GetReason(), time.UnixMilli(layer.State.GetTimeUnixMs()).UTC(), append([]string{}, r.api.Readable(ctx, repositories)...),
		})
	}
	return list, nil
}

func (r *routes) retry(ctx context.Context, in *struct{ Body Retry }) (done *Retried, err error) {
	named := slices.Compact(slices.Sorted(slices.Values(in.Body.Layers)))
	if err := r.checkRetry(ctx, named); err != nil {
		return nil, err
	}
	done, object := &Retried{}, "all that are not examined"
	if len(named) > 0 {
		object = strings.Join(named, ",")
		done.Layers, err = r.store.RetryLayers(ctx, named)
	} else {
		done.Layers, err = r.retryAll(ctx)
	}
	api.Record(ctx, object, "", err)
	return done, err
}

func (r *routes) checkRetry(ctx context.Context, digests []string) error {
	if err := r.store.CatchUp(ctx); err != nil {
		return err
	}
	if !metadata.HasInventory(r.store.LocalSettings()) {
		return &api.Error{Status: http.StatusConflict, Code: "inventory_off", Message: "this cluster reads no layers: turn the setting inventory on first"}
	}
	for _, digest := range digests {
		if reference.CheckDigest(digest) != nil {
			return api.Invalid("%.80q is not the whole digest of a layer", digest)
		}
		if state, _, err := r.store.LocalLayer(digest); err != nil {
			return err
		} else if state == nil {
			return &api.Error{Status: http.StatusNotFound, Code: "layer_unknown", Message: digest + " is no layer that the cluster reads: the packages of an image name its layers"}
		}
	}
	return nil
}

// retryAll retries as many layers as are given up now. Some may be given up again before it is done.
func (r *routes) retryAll(ctx context.Context) (retried int, err error) {
	counts, err := r.store.LocalLayerCounts()
	var after *metadata.QueuedLayer
	for left := int(counts.NotExamined); err == nil && left > 0; {
		var layers []metadata.QueuedLayer
		if layers, err = r.store.LocalLayerQueue(metadata.LayersNotExamined, after, min(left, metadata.MaxRetriedLayers)); err != nil || len(layers) == 0 {
			break
		}
		digests := make([]string, len(layers))
		for i, layer := range layers {
			digests[i] = layer.Digest
		}
		var known int
		known, err = r.store.RetryLayers(ctx, digests)
		retried, left, after = retried+known, left-len(layers), &layers[len(layers)-1]
	}
	return retried, err
}
