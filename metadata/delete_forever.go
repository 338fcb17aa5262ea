package metadata

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// DeleteForever deletes something together with its history, or just the history if it was deleted before:
//   - a tag, with the images that it names and has named, unless something else needs them or another tag's history has them;
//   - a digest, with its tags;
//   - with an empty reference, the repository.
//
// Parts, referrers and signatures go with their image, unless something else needs them. Blobs are unlinked at once, and go
// after the grace or with CollectNow. Errors: those of DeleteTag, DeleteManifest and DeleteRepository.
func (s *Store) DeleteForever(ctx context.Context, repository, reference string, wanted *proto.Precondition) error {
	switch {
	case reference == "":
		return s.deleteRepositoryForever(ctx, repository)
	case isDigest(reference):
		return s.deleteImageForever(ctx, repository, reference, wanted)
	}
	return s.deleteTagForever(ctx, repository, reference, wanted)
}

func (s *Store) deleteRepositoryForever(ctx context.Context, repository string) error {
	absent := s.deleteRepository(ctx, repository, true)
	if absent != nil && !IsAbsent(absent) || scopeOf(repository).Tree {
		return absent
	}
	if released, err := s.dropHistory(ctx, &proto.DropHistory{Scope: repository}); err != nil || released > 0 {
		return cutShort(err)
	}
	return absent
}

func (s *Store) deleteImageForever(ctx context.Context, repository, digest string, wanted *proto.Precondition) error {
	targets, err := s.families(ctx, repository, []string{digest}, map[string]bool{})
	if err != nil {
		return err
	}
	if err := s.deleteManifest(ctx, repository, digest, wanted, true); err != nil && (!IsAbsent(err) || len(targets) == 0) {
		return err
	}
	return cutShort(s.pruneForever(ctx, repository, digest, targets))
}

// deleteTagForever ends the tag's history last, so that a call that was cut off can be repeated.
func (s *Store) deleteTagForever(ctx context.Context, repository, tag string, wanted *proto.Precondition) error {
	result, absent := s.propose(ctx, &proto.Command{Forever: true, Body: &proto.Command_DeleteTag{DeleteTag: &proto.DeleteTag{
		Repository: repository, Tag: tag, Precondition: wanted,
	}}})
	var digests []string
	if absent == nil {
		digests = append(digests, result.GetDigest())
	} else if !IsAbsent(absent) && !errors.Is(absent, ErrTagUnknown) {
		return absent
	}
	err := s.read(ctx, func(v view) error {
		return s.eachTagChange(v, repository, tag, func(c RecordedChange) bool {
			digests = append(digests, c.GetOldDigest())
			return true
		})
	})
	if err != nil || len(digests) == 0 {
		return cmp.Or(err, absent)
	}
	spared, err := s.inOtherHistories(ctx, repository, tag)
	if err != nil {
		return err
	}
	targets, err := s.families(ctx, repository, digests, spared)
	if err != nil {
		return err
	}
	if err := s.pruneForever(ctx, repository, "", targets); err != nil {
		return cutShort(err)
	}
	_, err = s.propose(ctx, &proto.Command{Forever: true, Body: &proto.Command_ForgetTag{ForgetTag: &proto.ForgetTag{Repository: repository, Tag: tag}}})
	return cutShort(err)
}

// historyLooks bounds the changes of a repository that inOtherHistories reads.
const historyLooks = 10_000

// inOtherHistories returns the digests to which other tags can be restored. Signatures' tags don't count: they go with their image.
func (s *Store) inOtherHistories(ctx context.Context, repository, tag string) (map[string]bool, error) {
	begins, err := readLocal(s, s.historyBegins)
	if err != nil {
		return nil, err
	}
	changes := namedChanges{repository: repository, limit: historyLooks, ends: func(c RecordedChange) bool { return c.GetTimeUnixMs() < begins }}
	digests, forgotten := map[string]bool{}, map[string]bool{tag: true}
	return digests, s.read(ctx, func(v view) error {
		changes.view = v
		if err := changes.read(); err != nil {
			return err
		}
		for _, c := range changes.found {
			name := c.GetTag()
			switch subject, err := v.tagSubject(repository, name, c.GetOldDigest()); {
			case err != nil:
				return err
			case name == "", forgotten[name], subject != "":
			case c.GetAction() == proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED:
				forgotten[name] = true
			default:
				digests[c.GetOldDigest()] = true
			}
		}
		return nil
	})
}

// pruneForever moves targets into history, and then drops them there. So a call that was cut off leaves nothing pullable that
// the next one would not find.
func (s *Store) pruneForever(ctx context.Context, repository, named string, targets []*proto.Target) error {
	p := pruning{store: s, command: &proto.Prune{Repository: repository, Named: named}, RetireOptions: RetireOptions{Now: true, Forever: true}}
	if err := p.run(ctx, targets); err != nil {
		return err
	}
	p.command.FromHistory = true
	return p.run(ctx, targets)
}

// families returns manifests with all that belongs to them, as far as the repository or its history has them. It leaves
// out those in seen, and adds the others there.
func (s *Store) families(ctx context.Context, repository string, digests []string, seen map[string]bool) (targets []*proto.Target, err error) {
	for len(digests) > 0 && err == nil {
		err = s.read(ctx, atLevel(historyLevel, func(v view) error {
			for left := pageRecords; left > 0 && len(digests) > 0; left, digests = left-1, digests[1:] {
				if seen[digests[0]] {
					continue
				}
				seen[digests[0]] = true
				found, next, err := v.family(repository, digests[0])
				if err != nil {
					return err
				}
				targets, digests = append(targets, found...), append(digests, next...)
			}
			return nil
		}))
	}
	return targets, err
}

// family returns a manifest and its signature tags, and the digests of the manifests that directly belong to it.
func (v view) family(repository, digest string) (targets []*proto.Target, next []string, err error) {
	manifest, _, err := v.anyManifest(repository, digest)
	if err != nil || manifest == nil {
		return nil, nil, err
	}
	targets, next = []*proto.Target{{Digest: digest}}, partsOf(manifest)
	for _, b := range []bucket{bucketReferrers, bucketDeletedReferrers} {
		referrers, _, err := v.Suffixes(b, span{Prefix: keyOf(repository, digest, "")}, math.MaxInt)
		if err != nil {
			return nil, nil, err
		}
		next = append(next, referrers...)
	}
	for _, name := range attachment.Tags(digest) {
		var tag proto.Tag
		if _, err := v.Record(bucketTags, keyOf(repository, name), &tag); err != nil {
			return nil, nil, err
		}
		subject, err := v.tagSubject(repository, name, tag.GetDigest())
		if err != nil {
			return nil, nil, err
		}
		if subject != "" {
			targets = append(targets, &proto.Target{Tag: name, Digest: tag.GetDigest(), PushedUnixMs: tag.GetUpdatedUnixMs()})
			next = append(next, tag.GetDigest())
		}
	}
	return targets, next, nil
}
