package metadata

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

// fate says when a blob is collected if no new references are added.
type fate int

const (
	goesNow fate = iota
	goesLater
	stays
)

// Freed returns how many bytes of blobs collection frees now, and how many later unless they get new references. It
// includes blobs in several repositories, and those that go with untagged manifests. Unlike Garbage it reads all blobs.
// Error: ErrUnavailable.
func (s *Store) Freed(ctx context.Context) (now, later uint64, err error) {
	command := s.expireNow()
	err = s.eachCurrentRecord(ctx, bucketBlobs, nil, decoding(bucketBlobs, func(v view, digest string, record *proto.BlobRecord) error {
		fate, err := v.blobFate(digest, record, command)
		switch fate {
		case goesNow:
			now += record.GetSize()
		case goesLater:
			later += record.GetSize()
		}
		return err
	}))
	if err != nil {
		return 0, 0, fmt.Errorf("find blobs that collection frees: %w", err)
	}
	return now, later, nil
}

func fateSince(unixMS, before int64) fate {
	if unixMS < before {
		return goesNow
	}
	return goesLater
}

func (v view) blobFate(digest string, record *proto.BlobRecord, command *proto.Expire) (last fate, err error) {
	if record.GetReferences() == 0 {
		return fateSince(record.GetUnreferencedUnixMs(), command.GetBlobsBeforeUnixMs()), nil
	}
	links := uint64(0)
	err = v.Scan(bucketRepositoriesByBlob, span{Prefix: keyOf(digest, "")}, func(repository, _ []byte) error {
		links++
		fate, err := v.linkFate(string(repository), digest, command)
		if last = max(last, fate); err == nil && last == stays {
			err = errStop
		}
		return err
	})
	if links < uint64(record.GetReferences()) { // The other references are manifests stored in the blob, and history.
		last = stays
	}
	return last, err
}

func (v view) linkFate(repository, digest string, command *proto.Expire) (fate, error) {
	var link proto.Link
	if err := v.MustRecord(bucketLinks, keyOf(repository, digest), &link); err != nil {
		return stays, err
	}
	if since := link.GetUnreferencedUnixMs(); since != 0 {
		return fateSince(since, command.GetBlobsBeforeUnixMs()), nil
	}
	if command.GetManifestsBeforeUnixMs() == 0 {
		return stays, nil
	}
	kept, err := v.anyStays(bucketBlobReferences, repository, digest, map[string]bool{})
	if kept || err != nil {
		return stays, err
	}
	return goesLater, nil
}

// anyStays reports whether any manifest that a bucket lists for a digest is kept when untagged ones are collected.
// Those in seen are not: otherwise the search would have ended.
func (v view) anyStays(b bucket, repository, digest string, seen map[string]bool) (kept bool, err error) {
	err = v.Scan(b, span{Prefix: keyOf(repository, digest, "")}, func(manifest, _ []byte) error {
		var err error
		if kept, err = v.manifestStays(repository, string(manifest), seen); err == nil && kept {
			err = errStop
		}
		return err
	})
	return kept, err
}

// manifestStays reports whether a manifest is kept: because it has a tag, or because its subject or an image index
// that lists it is kept.
func (v view) manifestStays(repository, digest string, seen map[string]bool) (bool, error) {
	if seen[digest] {
		return false, nil
	}
	seen[digest] = true
	var manifest proto.Manifest
	found, err := v.Record(bucketManifests, keyOf(repository, digest), &manifest)
	if err != nil || !found {
		return false, err
	}
	if tagged, err := v.HasPrefix(bucketTagsByManifest, keyOf(repository, digest, "")); err != nil || tagged {
		return tagged, err
	}
	if manifest.GetSubject() != "" {
		if kept, err := v.manifestStays(repository, manifest.GetSubject(), seen); err != nil || kept {
			return kept, err
		}
	}
	return v.anyStays(bucketManifestParents, repository, digest, seen)
}
