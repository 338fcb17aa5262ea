package contents

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
)

// StoredManifest is any manifest of a repository, with what it takes to compare that with another registry.
type StoredManifest struct {
	Digest       string      `json:"digest"`
	Tags         []StoredTag `json:"tags,omitempty"`
	Parts        []string    `json:"parts,omitempty" doc:"The digests that an index lists."`
	Subject      string      `json:"subject,omitempty" doc:"The digest that it refers to."`
	SourcePushed *time.Time  `json:"source_pushed,omitempty" doc:"When it was pushed to the Harbor from which an import has brought it."`
	Pulled       *time.Time  `json:"pulled,omitempty" doc:"When it was pulled last, here or there."`
}

// StoredTag is a tag of a StoredManifest.
type StoredTag struct {
	Name     string `json:"name"`
	Imported bool   `json:"imported,omitempty" doc:"An import has set it, and nobody has pushed it since."`
}

func (c *Contents) listManifests(ctx context.Context, in *ListImagesInput) (api.List[StoredManifest], error) {
	page, more, err := c.store.ListManifests(ctx, in.Repository, in.After, in.Limit)
	list := api.List[StoredManifest]{Items: []StoredManifest{}}
	for _, listed := range page {
		list.Items = append(list.Items, storedManifestOf(listed))
		if more {
			list.Next = listed.Manifest.GetDigest()
		}
	}
	return list, err
}

func storedManifestOf(listed metadata.ListedManifest) StoredManifest {
	stored := StoredManifest{
		Digest:       listed.Manifest.GetDigest(),
		Subject:      listed.Manifest.GetSubject(),
		Parts:        metadata.DirectParts(listed.Manifest),
		SourcePushed: api.OptionalTime(listed.Activity.GetSourcePushedUnixMs()),
		Pulled:       api.OptionalTime(listed.Activity.GetPulledUnixMs()),
	}
	for _, name := range slices.Sorted(maps.Keys(listed.Tags)) {
		stored.Tags = append(stored.Tags, StoredTag{Name: name, Imported: listed.Tags[name].GetImported()})
	}
	return stored
}
