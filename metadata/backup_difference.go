package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// Difference is what an archive has and a cluster lacks, sorted by repository and name. Cached repositories are left out, since
// their upstreams fill them.
type Difference struct {
	// Tags has those that the cluster lacks, and those that point at another manifest there.
	Tags []Lacking
	// Manifests are in the order of their pushes instead, by which package family knows the indexes of a build's jobs.
	Manifests []Lacking
	// Blobs has only those of unfinished pushes: no manifest has referred to them, and their grace is not over.
	Blobs []Lacking
}

// Lacking is a tag, manifest or blob in a Difference.
type Lacking struct {
	Repository, Digest string
	// Tag is set for a tag, and Current is what it points at in the cluster; empty if it does not exist there.
	Tag, Current string
	// CurrentUnixMs is when the tag was last pushed in the cluster.
	CurrentUnixMs int64

	// These order the manifests. Within one millisecond, the index with fewer parts goes first.
	pushedUnixMs int64
	parts        int
}

// Difference compares the archive with a cluster's state, which is at least as new as the call. Error: ErrUnavailable.
func (a *Archive) Difference(ctx context.Context, cluster *Store) (*Difference, error) {
	if err := cluster.CatchUp(ctx); err != nil {
		return nil, err
	}
	each := func(b bucket, compare func(there view, repository, name string, value []byte) error) error {
		return a.eachRecord(ctx, b, nil, func(_ view, key string, value []byte) error {
			repository, name := splitRepositoryKey(key)
			if a.LocalPolicy().Cached(repository) {
				return nil
			}
			return cluster.machine.view(func(there view) error { return compare(there, repository, name, value) })
		})
	}
	d, collected := &Difference{}, cluster.Cutoff(cluster.cfg.Now(), cluster.Ages().Grace)
	err := errors.Join(
		each(bucketTags, d.compareTag),
		each(bucketManifests, d.compareManifest),
		each(bucketLinks, func(there view, repository, digest string, value []byte) error {
			return d.compareLink(there, repository, digest, value, collected)
		}),
	)
	slices.SortStableFunc(d.Manifests, func(a, b Lacking) int {
		return cmp.Or(cmp.Compare(a.pushedUnixMs, b.pushedUnixMs), cmp.Compare(a.parts, b.parts))
	})
	return d, err
}

func (d *Difference) compareTag(there view, repository, tag string, value []byte) error {
	var own, current proto.Tag
	key := keyOf(repository, tag)
	if err := state.Decode(bucketTags, key, value, &own); err != nil {
		return err
	}
	_, err := there.Record(bucketTags, key, &current)
	if err == nil && current.GetDigest() != own.GetDigest() {
		d.Tags = append(d.Tags, Lacking{
			Repository: repository, Digest: own.GetDigest(), Tag: tag, Current: current.GetDigest(), CurrentUnixMs: current.GetUpdatedUnixMs(),
		})
	}
	return err
}

func (d *Difference) compareManifest(there view, repository, digest string, value []byte) error {
	var own proto.Manifest
	key := keyOf(repository, digest)
	if found, err := there.Has(bucketManifests, key); err != nil || found {
		return err
	}
	if err := state.Decode(bucketManifests, key, value, &own); err != nil {
		return err
	}
	d.Manifests = append(d.Manifests, Lacking{Repository: repository, Digest: digest, pushedUnixMs: own.GetCreatedUnixMs(), parts: len(own.GetManifests())})
	return nil
}

// compareLink leaves out a link that has been unreferenced since before collected.
func (d *Difference) compareLink(there view, repository, digest string, value []byte, collected time.Time) error {
	var own proto.Link
	key := keyOf(repository, digest)
	if err := state.Decode(bucketLinks, key, value, &own); err != nil || own.GetUsed() || own.GetUnreferencedUnixMs() < collected.UnixMilli() {
		return err
	}
	found, err := there.Has(bucketLinks, key)
	if err == nil && !found {
		d.Blobs = append(d.Blobs, Lacking{Repository: repository, Digest: digest})
	}
	return err
}
