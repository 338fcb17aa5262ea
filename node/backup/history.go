package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/access"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// eachDeleted calls visit for deleted manifests, the children of an image index before it.
func eachDeleted(archive *metadata.Archive, repository string, digests []string, visit func(*metadata.ArchivedImage) error) error {
	done := make(map[string]bool)
	var one func(digest string) error
	one = func(digest string) error {
		if done[digest] {
			return nil
		}
		done[digest] = true
		image, err := archive.DeletedImage(repository, digest)
		if err != nil || image == nil {
			return err
		}
		for _, child := range image.Manifest.GetManifests() {
			if err := one(child.GetDigest()); err != nil {
				return err
			}
		}
		return visit(image)
	}
	for _, digest := range digests {
		if err := one(digest); err != nil {
			return err
		}
	}
	return nil
}

// errNoImport says that the cluster's level is too low for times and history.
var errNoImport = errors.New("the cluster imports nothing")

// importer returns the function that sends a part of times and history to the cluster.
func (r *restore) importer(ctx context.Context) func(*atoll.Import) error {
	return func(part *atoll.Import) error {
		encoded, err := pb.Marshal(part)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
		defer cancel()
		var imported bool
		if err := socket.Ask(ctx, r.dataDir, http.MethodPost, "/restore/import", access.ImportedPart{Part: encoded}, &imported); err != nil {
			return fmt.Errorf("restore times and history: %w", err)
		}
		if !imported {
			return errNoImport
		}
		return nil
	}
}

// past restores times and history. It comes last, since clients wait for the rest.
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
	var records []*atoll.ImportedRecord
	err = eachDeleted(r.archive, repository, digests, func(image *metadata.ArchivedImage) (err error) {
		if images.has(image.Manifest.GetDigest()) { // Of the others, the import concerns only those that have not gone into history yet.
			err = r.pushDeleted(ctx, repository, image)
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
