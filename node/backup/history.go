package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// eachDeleted calls visit for deleted manifests, the children of an image index before it.
func eachDeleted(archive *metadata.Archive, repository string, digests []string, visit func(*metadata.ArchivedImage) error) error {
	read := func(digest string) (*metadata.ArchivedImage, error) { return archive.DeletedImage(repository, digest) }
	partsOf := func(image *metadata.ArchivedImage) []string { return metadata.DirectParts(image.Manifest) }
	walk := partsFirst(read, partsOf, visit)
	for _, digest := range digests {
		if err := walk(digest); err != nil {
			return err
		}
	}
	return nil
}

// importer returns the function that sends a part of times and history to the cluster.
func (r *restore) importer(ctx context.Context) func(*atoll.Import) error {
	return func(part *atoll.Import) error {
		encoded, err := pb.Marshal(part)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
		defer cancel()
		err = socket.Ask(ctx, r.dataDir, http.MethodPost, "/restore/import", access.ImportedPart{Part: encoded}, nil)
		if err != nil {
			return fmt.Errorf("restore times and history: %w", err)
		}
		return nil
	}
}

// putWithTimes pushes a manifest by its digest, and gives it its old times and pulls at once. Clients may delete images
// while the restore runs, and these tell what belongs to an image and what is a release of its own.
func (r *restore) putWithTimes(ctx context.Context, repository string, manifest *atoll.Manifest) error {
	if err := r.put(ctx, repository, manifest.GetDigest(), manifest, nil); err != nil {
		return err
	}
	times, err := r.archive.ExportTimeOf(repository, manifest.GetDigest())
	if err != nil {
		return err
	}
	return r.importer(ctx)(times)
}

// past restores the other times, and history. It comes last, since clients wait for the rest.
func (r *restore) past(ctx context.Context) error {
	err := r.archive.EachHistory(ctx, func(repository string, digests []string) error { return r.history(ctx, repository, digests) })
	if err != nil {
		return err
	}
	return r.archive.ExportTimes(ctx, r.importer(ctx))
}

// history pushes a repository's deleted manifests, and moves them into history, image indexes first.
func (r *restore) history(ctx context.Context, repository string, digests []string) error {
	images, err := r.awaited(ctx, metadata.AwaitedDeleted, repository)
	if err != nil {
		return err
	}
	kept, err := r.inHistory(ctx, repository)
	if err != nil {
		return err
	}
	var records []*atoll.ImportedRecord
	err = eachDeleted(r.archive, repository, digests, func(image *metadata.ArchivedImage) (err error) {
		switch digest := image.Manifest.GetDigest(); {
		case images.has(digest):
			err = r.pushDeleted(ctx, repository, image)
		case !kept[digest]: // An earlier run may have stopped between the push and the import.
			_, err = r.digestOf(ctx, repository, digest)
		}
		if err == nil {
			records = append(records, image.Record)
		}
		return r.faultOf(ctx, "deleted image "+repository+"@"+image.Manifest.GetDigest(), err)
	})
	if err != nil {
		return err
	}
	send := r.importer(ctx)
	for _, record := range slices.Backward(records) { // One can be as much work as a command may do.
		if err := send(&atoll.Import{Records: []*atoll.ImportedRecord{record}}); err != nil {
			return err
		}
		r.summary.DeletedManifests++
	}
	if _, _, err := r.archive.Tags(ctx, repository, "", 1); !errors.Is(err, metadata.ErrRepositoryUnknown) {
		return err
	}
	return send(&atoll.Import{DeletedRepository: repository})
}

func (r *restore) pushDeleted(ctx context.Context, repository string, image *metadata.ArchivedImage) error {
	for digest := range image.Blobs {
		if err := r.blob(ctx, repository, digest); err != nil {
			return err
		}
	}
	return r.put(ctx, repository, image.Manifest.GetDigest(), image.Manifest, nil)
}

// inHistory returns the digests that the cluster's history of a repository has. It returns none if the cluster has no list.
func (r *restore) inHistory(ctx context.Context, repository string) (map[string]bool, error) {
	digests := map[string]bool{}
	for after, more := "", r.listed; more; more = after != "" {
		var page api.List[contents.UntaggedImage]
		query := url.Values{"repository": {repository}, "after": {after}}
		if err := r.get(ctx, contents.ListDeletedImages.Path+"?"+query.Encode(), &page); err != nil {
			return nil, err
		}
		for _, image := range page.Items {
			digests[image.Digest] = true
		}
		after = page.Next
	}
	return digests, nil
}
