package metadata

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// exportPage bounds the changes or records in one part for Store.Import.
const exportPage = 200

// exporter sends parts when they are full.
type exporter struct {
	send func(*proto.Import) error
	part proto.Import
}

func (e *exporter) flush(least int) error {
	if len(e.part.GetChanges())+len(e.part.GetRecords())+len(e.part.GetUsage())+len(e.part.GetDays()) < least {
		return nil
	}
	defer e.part.Reset()
	return e.send(&e.part)
}

// ExportTrail sends the settings and the record of changes, which a restore imports first.
func (a *Archive) ExportTrail(ctx context.Context, send func(*proto.Import) error) error {
	if err := send(&proto.Import{Settings: a.LocalSettings()}); err != nil || a.Level() < historyLevel {
		return err
	}
	e := exporter{send: send}
	err := a.eachRecord(ctx, bucketChanges, nil, func(_ view, key string, value []byte) error {
		change, err := recordedChange([]byte(key), value)
		if err != nil {
			return err
		}
		e.part.Changes = append(e.part.Changes, change.Change)
		return e.flush(exportPage)
	})
	if err != nil {
		return err
	}
	return e.flush(1)
}

// ExportTimes sends the times and counts of all tags, manifests, scopes and days, and the descriptions of repositories, which a restore
// imports last.
func (a *Archive) ExportTimes(ctx context.Context, send func(*proto.Import) error) error {
	e := exporter{send: send}
	for _, b := range []bucket{bucketTags, bucketManifests} {
		err := a.eachRecord(ctx, b, nil, func(v view, key string, value []byte) error {
			record, err := a.exportLive(v, b, key, value)
			if err != nil {
				return err
			}
			e.part.Records = append(e.part.Records, record)
			return e.flush(exportPage)
		})
		if err != nil {
			return err
		}
	}
	if a.Level() < historyLevel {
		return a.exportDays(ctx, &e)
	}
	err := a.eachRecord(ctx, bucketUsage, nil, decoding(bucketUsage, func(_ view, key string, usage *proto.Usage) error {
		_, scope := splitRepositoryKey(key)
		e.part.Usage = append(e.part.Usage, &proto.ImportedUsage{Scope: cmp.Or(scope, everything.String()), Usage: usage})
		return e.flush(exportPage)
	}))
	if err == nil {
		err = a.exportDays(ctx, &e)
	}
	if err != nil {
		return err
	}
	return a.ExportDescriptions(ctx, send)
}

// ExportTimeOf returns the times and counts of one tag, or of one manifest if the reference is a digest.
func (a *Archive) ExportTimeOf(repository, reference string) (*proto.Import, error) {
	b, key := bucketTags, keyOf(repository, reference)
	if strings.Contains(reference, ":") {
		b = bucketManifests
	}
	return a.Store.readLocal(func(v view) (*proto.Import, error) {
		value, _, err := v.Value(b, key)
		if err != nil {
			return nil, err
		}
		record, err := a.exportLive(v, b, string(key), value)
		return &proto.Import{Records: []*proto.ImportedRecord{record}}, err
	})
}

func (a *Archive) exportLive(v view, b bucket, key string, value []byte) (*proto.ImportedRecord, error) {
	repository, name := splitRepositoryKey(key)
	record := &proto.ImportedRecord{Repository: repository}
	var err error
	if b == bucketTags {
		var tag proto.Tag
		err = state.Decode(b, []byte(key), value, &tag)
		record.Target, record.Account = &proto.Target{Tag: name, Digest: tag.GetDigest(), PushedUnixMs: tag.GetUpdatedUnixMs()}, tag.GetAccount()
		if tag.GetImported() || tag.GetOrigin() != nil || tag.GetRestoration() != nil {
			record.Target.Earlier = &proto.Tag{Imported: tag.GetImported(), Origin: tag.GetOrigin(), Restoration: tag.GetRestoration()}
		}
	} else {
		var manifest proto.Manifest
		err = state.Decode(b, []byte(key), value, &manifest)
		record.Target = &proto.Target{Digest: name, PushedUnixMs: manifest.GetCreatedUnixMs()}
	}
	return record, errors.Join(err, a.addActivity(v, record))
}

// addActivity adds a record's pulls. What was never counted was last pulled when counting began: at the import, if not before.
func (a *Archive) addActivity(v view, record *proto.ImportedRecord) (err error) {
	if a.Level() < historyLevel {
		record.Activity = &proto.Activity{PulledUnixMs: math.MaxInt64, PulledByDigestUnixMs: math.MaxInt64}
		return nil
	}
	target := record.GetTarget()
	if record.Activity, err = v.activity(record.GetRepository(), cmp.Or(target.GetTag(), target.GetDigest())); err != nil {
		return err
	}
	since, err := v.countingSince()
	if used := record.GetActivity(); target.GetPushedUnixMs() <= since {
		used.PulledUnixMs, used.PulledByDigestUnixMs = max(used.GetPulledUnixMs(), since), max(used.GetPulledByDigestUnixMs(), since)
	}
	return err
}

// ArchivedImage is a manifest in an archive's history.
type ArchivedImage struct {
	// Manifest has its content, unless it is stored as a blob.
	Manifest *proto.Manifest
	// Blobs are those that history keeps for it, with their sizes.
	Blobs map[string]uint64
	// Record moves it into history once it has been pushed.
	Record *proto.ImportedRecord
}

// EachHistory calls visit with the digests of the deleted manifests of each repository that has any.
func (a *Archive) EachHistory(ctx context.Context, visit func(repository string, digests []string) error) error {
	if a.Level() < historyLevel {
		return nil
	}
	deleted := map[string][]string{}
	err := a.eachRecord(ctx, bucketDeleted, nil, func(_ view, key string, _ []byte) error {
		repository, digest := splitRepositoryKey(key)
		deleted[repository] = append(deleted[repository], digest)
		return nil
	})
	for _, repository := range slices.Sorted(maps.Keys(deleted)) {
		if err != nil {
			break
		}
		err = visit(repository, deleted[repository])
	}
	return err
}

// DeletedImage returns a manifest from history, or nil unless it is there and can be restored.
func (a *Archive) DeletedImage(repository, digest string) (image *ArchivedImage, err error) {
	err = a.machine.view(func(v view) error {
		deleted, err := v.deleted(repository, digest)
		if err != nil || deleted == nil {
			return err
		}
		if whole, err := v.isRestorable(repository, digest, map[string]bool{}); err != nil || !whole {
			return err
		}
		manifest := deleted.GetManifest()
		deleted.Manifest = nil
		image = &ArchivedImage{manifest, map[string]uint64{}, &proto.ImportedRecord{
			Repository: repository, Target: &proto.Target{Digest: digest, PushedUnixMs: manifest.GetCreatedUnixMs()}, Deleted: deleted,
		}}
		for _, blob := range blobsOf(manifest) {
			kept, err := v.Has(bucketBlobClaims, claimKey(blob, repository, digest))
			if err == nil && kept {
				_, image.Blobs[blob], err = v.garbageBlob(blob)
			}
			if err != nil {
				return err
			}
		}
		content, _, err := v.Value(bucketManifestContents, keyOf(repository, digest))
		manifest.Content = bytes.Clone(content)
		return errors.Join(err, a.addActivity(v, image.Record))
	})
	return image, err
}
