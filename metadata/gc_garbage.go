package metadata

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// GarbageKind is a kind of record that collection drops.
type GarbageKind string

// The kinds of garbage. Uploads, links and manifests are named REPOSITORY@ID.
const (
	GarbageUpload   GarbageKind = "upload"            // idle for too long
	GarbageManifest GarbageKind = "untagged manifest" // only if these are collected
	GarbageLink     GarbageKind = "unreferenced blob" // in one repository; others may use its bytes
	GarbageBlob     GarbageKind = "blob"              // without references; its bytes are freed
)

// GarbageCount counts garbage of one kind.
type GarbageCount struct {
	// Due is what collection drops now, and Later what it drops when its grace ends, unless something refers to it by
	// then.
	Due   int
	Later int
	// DueBytes and LaterBytes are the sizes that this frees, as clients see them, without parity. A blob in
	// several repositories is counted for none of its links: see Freed.
	DueBytes   uint64
	LaterBytes uint64
}

// Garbage is what collection would drop.
type Garbage struct {
	Kinds map[GarbageKind]GarbageCount
	// Names lists the first maxGarbageNames of each kind that are due.
	Names map[GarbageKind][]string
}

// maxGarbageNames bounds the names of each kind in a report.
const maxGarbageNames = 100

// Garbage reports what collection would drop, without dropping it. It includes untagged manifests only if collection
// does. The state may change during the call; each record is reported as it was at some moment of it. Error:
// ErrUnavailable.
func (s *Store) Garbage(ctx context.Context) (*Garbage, error) {
	report := &Garbage{Kinds: map[GarbageKind]GarbageCount{}, Names: map[GarbageKind][]string{}}
	command := s.expireNow()
	for _, kind := range []struct {
		name   GarbageKind
		bucket bucket
		prefix string
		before int64
		look   func(v view, key string) (name string, bytes uint64, err error)
	}{
		{GarbageUpload, bucketUploadsByTime, uploadOpen, command.GetUploadsBeforeUnixMs(), view.garbageUpload},
		{GarbageManifest, bucketUntagged, "", command.GetManifestsBeforeUnixMs(), s.garbageManifest},
		{GarbageLink, bucketUnreferencedLinks, "", command.GetBlobsBeforeUnixMs(), view.garbageLink},
		{GarbageBlob, bucketUnreferenced, "", command.GetBlobsBeforeUnixMs(), view.garbageBlob},
	} {
		if kind.name == GarbageManifest && kind.before == 0 {
			continue
		}
		count := GarbageCount{}
		err := s.eachByTime(ctx, kind.bucket, kind.prefix, func(v view, unixMS int64, key string) error {
			name, bytes, err := kind.look(v, key)
			switch {
			case err != nil || name == "":
				return err
			case unixMS >= kind.before:
				count.Later, count.LaterBytes = count.Later+1, count.LaterBytes+bytes
				return nil
			}
			count.Due, count.DueBytes = count.Due+1, count.DueBytes+bytes
			if len(report.Names[kind.name]) < maxGarbageNames {
				report.Names[kind.name] = append(report.Names[kind.name], name)
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("list garbage: %w", err)
		}
		report.Kinds[kind.name] = count
	}
	return report, nil
}

// eachByTime visits the records of a bucket in order of time, a page in each transaction.
func (s *Store) eachByTime(ctx context.Context, b bucket, prefix string, visit func(v view, unixMS int64, key string) error) error {
	return s.eachCurrentRecord(ctx, b, []byte(prefix), func(v view, rest string, _ []byte) error {
		unixMS, key, err := splitTimeKey([]byte(rest))
		if err != nil {
			return err
		}
		return visit(v, unixMS, key)
	})
}

func (v view) garbageUpload(id string) (name string, bytes uint64, err error) {
	var record proto.UploadRecord
	err = v.MustRecord(bucketUploads, keyOf(id), &record)
	return record.GetRepository() + "@" + id, record.GetSize(), err
}

// garbageManifest returns no name for a manifest that somebody may want, that its subject keeps, or that is left to retention rules.
// Blobs of a collected manifest have a grace of their own, so their bytes are not included.
func (s *Store) garbageManifest(v view, key string) (name string, bytes uint64, err error) {
	repository, digest := splitRepositoryKey(key)
	var manifest proto.Manifest
	if err := v.MustRecord(bucketManifests, keyOf(repository, digest), &manifest); err != nil {
		return "", 0, err
	}
	kept, err := v.staysUntagged(repository, &manifest)
	if err != nil || kept || s.LocalPolicy().UntaggedAfter(repository) > 0 {
		return "", 0, err
	}
	if isGarbage, err := v.isCollected(repository, &manifest); err != nil || !isGarbage {
		return "", 0, err
	}
	return repository + "@" + digest, manifest.GetSize(), nil
}

// isCollected reports whether collect.untagged takes a manifest once nothing keeps it. Below RunningLevel it takes all.
func (v view) isCollected(repository string, manifest *proto.Manifest) (bool, error) {
	if level, err := v.Level(); err != nil || level < RunningLevel {
		return err == nil, err
	}
	activity, err := v.activity(repository, manifest.GetDigest())
	if err != nil {
		return false, err
	}
	return v.isUnwanted(repository, manifest, activity)
}

func (v view) garbageLink(key string) (name string, bytes uint64, err error) {
	repository, digest := splitRepositoryKey(key)
	var record proto.BlobRecord
	if err := v.MustRecord(bucketBlobs, keyOf(digest), &record); err != nil {
		return "", 0, err
	}
	if record.GetReferences() == 1 {
		bytes = record.GetSize()
	}
	return repository + "@" + digest, bytes, nil
}

func (v view) garbageBlob(digest string) (name string, bytes uint64, err error) {
	var record proto.BlobRecord
	err = v.MustRecord(bucketBlobs, keyOf(digest), &record)
	return digest, record.GetSize(), err
}

// UntaggedRule returns the age at which retention lets untagged images go where no rule is about them. It is 0 while they must stay.
func (s *Store) UntaggedRule() time.Duration {
	if s.expireNow().GetManifestsBeforeUnixMs() == 0 || s.UnfinishedRestore() != nil {
		return 0
	}
	return s.Ages().Untagged
}

// UntaggedRepositories returns those in which an image has reached that age. Error: ErrUnavailable.
func (s *Store) UntaggedRepositories(ctx context.Context) (map[string]bool, error) {
	found := map[string]bool{}
	if s.UntaggedRule() == 0 {
		return found, nil
	}
	before, errYounger := s.expireNow().GetManifestsBeforeUnixMs(), errors.New("the others are younger")
	err := s.eachByTime(ctx, bucketUntagged, "", func(v view, unixMS int64, key string) error {
		repository, _ := splitRepositoryKey(key)
		if unixMS >= before {
			return errYounger
		}
		if found[repository] {
			return nil
		}
		name, _, err := s.garbageManifest(v, key)
		if name != "" {
			found[repository] = true
		}
		return err
	})
	if errors.Is(err, errYounger) {
		err = nil
	}
	return found, err
}
