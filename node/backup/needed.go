package backup

import (
	"cmp"
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/recovery/verify"
)

// eachBlob calls visit for all blobs that repositories or their history have, and large manifests.
func eachBlob(ctx context.Context, archive *metadata.Archive, visit func(digest string, size uint64)) error {
	err := linked(ctx, archive, visit)
	if err == nil {
		err = largeManifests(ctx, archive, visit)
	}
	if err == nil {
		err = historyBlobs(ctx, archive, visit)
	}
	return err
}

// eachBlobInParallel is eachBlob with several visits at a time. The first error ends the context of the others.
func eachBlobInParallel(ctx context.Context, archive *metadata.Archive, visit func(ctx context.Context, digest string, size uint64) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(backupConcurrency)
	listErr := eachBlob(ctx, archive, func(digest string, size uint64) {
		group.Go(func() (err error) {
			defer loop.Contain(ctx)
			err = context.Canceled // That stays after a panic, so the blob does not count as visited.
			return visit(ctx, digest, size)
		})
	})
	return cmp.Or(group.Wait(), listErr)
}

// linked calls visit for each blob that a repository has.
func linked(ctx context.Context, archive *metadata.Archive, visit func(digest string, size uint64)) error {
	for after := ""; ctx.Err() == nil; {
		blobs, err := archive.Blobs(after, listPage)
		if err != nil {
			return err
		}
		for _, blob := range blobs {
			after = blob.GetDigest()
			repositories, _, err := archive.BlobRepositories(ctx, after, "", 1)
			if err != nil {
				return err
			}
			if len(repositories) > 0 {
				visit(after, blob.GetSize())
			}
		}
		if len(blobs) < listPage {
			break
		}
	}
	return ctx.Err()
}

// largeManifests calls visit for each manifest that is stored as a blob.
func largeManifests(ctx context.Context, archive *metadata.Archive, visit func(digest string, size uint64)) error {
	seen := make(map[string]bool)
	return eachRepository(ctx, archive.Store, func(repository string) error {
		manifests := func(after string) ([]string, bool, error) {
			return archive.Manifests(ctx, repository, after, listPage)
		}
		return verify.EachPage(manifests, func(digest string) error {
			manifest, err := archive.Manifest(ctx, repository, digest)
			if err == nil && manifest.GetStoredAsBlob() && !seen[digest] {
				seen[digest] = true
				visit(digest, manifest.GetSize())
			}
			return errors.Join(err, ctx.Err())
		})
	})
}

func eachRepository(ctx context.Context, store *metadata.Store, visit func(repository string) error) error {
	return verify.EachPage(func(after string) ([]string, bool, error) { return store.Repositories(ctx, after, listPage) }, visit)
}

// historyBlobs calls visit for each blob that only history has.
func historyBlobs(ctx context.Context, archive *metadata.Archive, visit func(digest string, size uint64)) error {
	seen := make(map[string]bool)
	return archive.EachHistory(ctx, func(repository string, digests []string) error {
		return eachDeleted(archive, repository, digests, func(image *metadata.ArchivedImage) error {
			if image.Manifest.GetStoredAsBlob() {
				image.Blobs[image.Manifest.GetDigest()] = image.Manifest.GetSize()
			}
			for digest, size := range image.Blobs {
				linked, _, err := archive.BlobRepositories(ctx, digest, "", 1)
				if err != nil {
					return err
				}
				if len(linked) == 0 && !seen[digest] {
					seen[digest] = true
					visit(digest, size)
				}
			}
			return ctx.Err()
		})
	})
}
