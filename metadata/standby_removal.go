package metadata

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// What an old primary has removed or moved is repeated at the new one, unless that has written the record since it was promoted.

// RemovalsLevel is the level from which a rescue brings removals, and the trail has standby tokens.
const RemovalsLevel = 6

// isUnchanged reports whether this site is sure that nobody has written a record which the other site has not seen.
func (v view) isUnchanged(promotion *proto.SitePromotion, steps []pastStep, theirs *proto.StrandedRecord) (bool, error) {
	seen := slices.IndexFunc(steps, func(step pastStep) bool { // After a failback, the other site is this one.
		return step.unixMS == theirs.GetUnixMs() && step.digest == theirs.GetDigest() && step.removes == theirs.GetRemoved()
	})
	isNews := func(step pastStep) bool {
		return !step.removes && (seen >= 0 || step.unixMS >= theirs.GetUnixMs() || !step.imported && step.unixMS >= promotion.GetUnixMs())
	}
	if promotion == nil || slices.ContainsFunc(steps[seen+1:], isNews) {
		return false, nil
	}
	return v.trailReaches(promotion.GetLogIndex())
}

// trailReaches reports whether the trail goes back to a log index.
func (v view) trailReaches(logIndex uint64) (reaches bool, _ error) {
	err := scanRecords(v, bucketChanges, span{}, func(key []byte, first *proto.Change) error {
		reaches = first.GetSerial() == 1 || binary.BigEndian.Uint64(key) <= logIndex
		return errStop
	})
	return reaches, err
}

// checkUnused fails for a manifest that has a tag, or is part of an image index from after a time. Neither shows in its own past.
func (v view) checkUnused(repository, digest string, unixMS int64) error {
	within := span{Prefix: keyOf(repository, digest, "")}
	err := v.Scan(bucketTagsByManifest, within, func(tag, _ []byte) error {
		return fmt.Errorf("%w: the primary has the tag %s for it", ErrInvalid, tag)
	})
	if err != nil {
		return err
	}
	return v.Scan(bucketManifestParents, within, func(parent, _ []byte) error {
		index, err := findRecord[*proto.Manifest](v, bucketManifests, keyOf(repository, string(parent)))
		if err == nil && index.GetCreatedUnixMs() >= unixMS {
			err = fmt.Errorf("%w: the primary's image %s has it as a part", ErrInvalid, parent)
		}
		return err
	})
}

// RepeatRemoval removes what another site has, by the commands of clients. An image must have lost its tags first. What is gone
// already is no error. Errors: ErrInvalid, and those of the commands.
func (s *Store) RepeatRemoval(ctx context.Context, record *proto.StrandedRecord) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	own, err := readLocal(s, func(v view) (*proto.StrandedRecord, error) { return s.describeOwn(v, record.GetKey()) })
	if err != nil || own.GetRemoved() && !record.GetForever() {
		return err
	}
	key := string(record.GetKey().GetKey())
	repository, reference := splitRepositoryKey(key)
	switch b := bucket(record.GetKey().GetKind()); {
	case b == bucketTags:
		err = s.DeleteTag(ctx, repository, reference, &proto.Precondition{Digests: []string{own.GetDigest()}})
	case b != bucketManifests && b != bucketDeleted:
		err = s.removeRule(ctx, b, key)
	default:
		err = s.removeImage(ctx, repository, reference, record)
	}
	if IsAbsent(err) {
		return nil
	}
	return err
}

func (s *Store) removeImage(ctx context.Context, repository, digest string, record *proto.StrandedRecord) error {
	if !isDigest(digest) {
		return fmt.Errorf("%w: %.80q is no digest", ErrInvalid, digest)
	}
	since := min(record.GetUnixMs(), s.LocalSite().GetPromotion().GetUnixMs())
	if err := s.machine.view(func(v view) error { return v.checkUnused(repository, digest, since) }); err != nil {
		return err
	}
	if record.GetForever() {
		return s.DeleteForever(ctx, repository, digest, nil)
	}
	return s.DeleteManifest(ctx, repository, digest, nil)
}

func (s *Store) removeRule(ctx context.Context, b bucket, name string) error {
	switch b {
	case bucketAccounts:
		return s.DeleteAccount(ctx, name)
	case bucketRulings:
		return s.DeleteRuling(ctx, name)
	case bucketProjects:
		return s.removeProject(ctx, name)
	case upstreamTable.bucket:
		return s.DeleteEmptyUpstream(ctx, name)
	case standbyTokenTable.bucket:
		return s.DeleteStandbyToken(ctx, name)
	case edgeGroupTable.bucket:
		return s.DeleteEdgeGroup(ctx, s.LocalEdgeGroup(name))
	case issuerTable.bucket:
		return s.DeleteIssuer(ctx, s.LocalIssuer(name))
	case mirrorTable.bucket:
		return s.DeleteMirror(ctx, mirrorTable.localNamed(s.machine, name))
	case signerTable.bucket:
		return s.DeleteSigner(ctx, s.LocalSigner(name))
	case webhookTable.bucket:
		return s.DeleteWebhook(ctx, s.LocalWebhook(name))
	}
	return fmt.Errorf("%w: a rescue removes no record of the kind %q", ErrInvalid, b)
}

// removeProject first deletes the repositories that the removals of images have left empty.
func (s *Store) removeProject(ctx context.Context, name string) error {
	var empty []string
	err := s.read(ctx, func(v view) error {
		return v.Scan(bucketRepositories, span{Prefix: []byte(name)}, func(rest, _ []byte) error {
			repository := name + string(rest)
			used, err := v.HasPrefix(bucketManifestAges, keyOf(repository, ""))
			if !used && policy.InProject(repository, name) {
				empty = append(empty, repository)
			}
			return err
		})
	})
	for i := 0; i < len(empty) && err == nil; i++ {
		err = s.DeleteRepository(ctx, empty[i])
	}
	if err != nil {
		return err
	}
	return s.EditProject(ctx, name, func(*policy.Compiled, *proto.Project) (ProjectEdit, error) { return ProjectEdit{}, nil })
}
