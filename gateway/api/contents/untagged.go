package contents

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
)

// Use says how much a tag or an image is used. Nodes report them once a minute.
type Use struct {
	Pulls  uint64     `json:"pulls" doc:"How often it was pulled, up to a minute ago."`
	Pulled *time.Time `json:"pulled,omitempty" doc:"When it was pulled last."`
}

func useOf(pulled metadata.Pulled) Use { return Use{pulled.Count, knownTime(pulled.Last)} }

// knownTime returns nil for the zero time.
func knownTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return api.OptionalTime(t.UnixMilli())
}

// UntaggedImage is an image that no tag names, or one that only history keeps.
type UntaggedImage struct {
	Digest    string     `json:"digest"`
	MediaType string     `json:"media_type" doc:"The manifest's."`
	Bytes     uint64     `json:"bytes" doc:"The size of its manifest, config and layers, without the images that an index lists."`
	Pushed    *time.Time `json:"pushed,omitempty"`
	Since     *time.Time `json:"since,omitempty" doc:"When it lost its last tag, or was deleted."`
	Use
}

// ListImagesInput is the input of ListManifests, ListUntaggedImages and ListDeletedImages.
type ListImagesInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	api.Page
}

func (c *Contents) listUntagged(ctx context.Context, in *ListImagesInput) (api.List[UntaggedImage], error) {
	images, next, err := c.store.UntaggedImages(ctx, in.Repository, in.After, in.Limit)
	list := api.List[UntaggedImage]{Items: []UntaggedImage{}, Next: next}
	for _, image := range images {
		list.Items = append(list.Items, UntaggedImage{
			Digest: image.Digest, MediaType: image.MediaType, Bytes: image.Bytes,
			Pushed: knownTime(image.Pushed), Since: knownTime(image.Untagged), Use: useOf(image.Pulled),
		})
	}
	return list, err
}

func (c *Contents) listDeleted(ctx context.Context, in *ListImagesInput) (api.List[UntaggedImage], error) {
	list := api.List[UntaggedImage]{Items: []UntaggedImage{}}
	images, more, err := c.store.DeletedImages(ctx, in.Repository, in.After, in.Limit)
	for _, image := range images {
		m := image.Manifest
		item := UntaggedImage{Digest: m.GetDigest(), MediaType: m.GetMediaType(), Bytes: m.GetSize(), Pushed: api.OptionalTime(m.GetCreatedUnixMs()), Since: knownTime(image.Since)}
		for _, blob := range m.GetBlobs() {
			item.Bytes += blob.GetSize()
		}
		if list.Items = append(list.Items, item); more {
			list.Next = item.Digest
		}
	}
	return list, err
}
