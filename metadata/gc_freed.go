package metadata

import (
	"cmp"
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
	kept, err := v.anyStays(repository, digest)
	if kept || err != nil {
		return stays, err
	}
	return goesLater, nil
}

// anyStays reports whether any manifest that names a blob is kept when untagged ones are collected: because it has a tag or was used, or
// because its subject or an image index that lists it is kept.
func (v view) anyStays(repository, blob string) (kept bool, _ error) {
	manifests, namingErr := v.digestsIn(repository, blob, bucketBlobReferences)
	err := walk(manifests, func(digest string) ([]string, error) {
		manifest, err := v.findRecord[*proto.Manifest](bucketManifests, keyOf(repository, digest))
		if err != nil || manifest == nil {
			return nil, err
		}
		if kept, err = v.HasPrefix(bucketTagsByManifest, keyOf(repository, digest, "")); err != nil || kept {
			return nil, cmp.Or(err, errStop)
		}
		isGarbage, err := v.isCollected(repository, manifest)
		if kept = !isGarbage; err != nil || kept {
			return nil, cmp.Or(err, errStop)
		}
		owners, err := v.digestsIn(repository, digest, bucketManifestParents)
		if manifest.GetSubject() != "" {
			owners = append(owners, manifest.GetSubject())
		}
		return owners, err
	})
	return kept, cmp.Or(namingErr, err)
}
