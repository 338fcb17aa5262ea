package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Spared is a manifest that a deletion has left, since something else needs it.
type Spared struct {
	Digest, Reason string
	// InHistory says that it can't be pulled, but restored.
	InHistory bool
}

// Deletion names what to delete with all that belongs to it.
type Deletion struct {
	// Reference is a digest, which goes with its tags, or a tag. A tag takes images along only if it is deleted Forever: those that it names
	// and has named, unless another tag's history has them.
	Repository, Reference string
	// Forever deletes the history too, or just that if the rest was deleted before. Blobs are unlinked at once, and go after the grace
	// or with CollectNow.
	Forever      bool
	Precondition *proto.Precondition
}

// Delete carries out a deletion, which can be repeated if it is cut off. Errors: those of DeleteTag and DeleteManifest.
func (s *Store) Delete(ctx context.Context, d Deletion) ([]Spared, error) {
	switch {
	case !isDigest(d.Reference) && d.Forever:
		return s.deleteTagForever(ctx, d)
	case !isDigest(d.Reference):
		return nil, s.DeleteTag(ctx, d.Repository, d.Reference, d.Precondition)
	case !d.Forever && s.Level() < familyLevel: // An undo would not bring the tags of its members back.
		return nil, s.DeleteManifest(ctx, d.Repository, d.Reference, d.Precondition)
	}
	return s.deleteImage(ctx, d)
}

// DeleteForever is Delete for good. With an empty reference it deletes the repository. Errors: those of Delete and DeleteRepository.
func (s *Store) DeleteForever(ctx context.Context, repository, reference string, wanted *proto.Precondition) error {
	if reference == "" {
		return s.deleteRepositoryForever(ctx, repository)
	}
	_, err := s.Delete(ctx, Deletion{Repository: repository, Reference: reference, Forever: true, Precondition: wanted})
	return err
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

// deleteImage reads the family first, since history may not keep the image.
func (s *Store) deleteImage(ctx context.Context, d Deletion) ([]Spared, error) {
	families, err := s.families(ctx, d, []string{d.Reference})
	if err != nil {
		return nil, err
	}
	absent := s.deleteManifest(ctx, d.Repository, d.Reference, d.Precondition, d.Forever)
	if absent != nil && (!IsAbsent(absent) || len(families) == 0) {
		return nil, absent
	}
	done, err := s.pruneFamilies(ctx, d, families)
	if err != nil {
		return nil, cutShort(err)
	}
	if absent != nil && !d.Forever && done.Tags+done.Images == 0 {
		// A script may name an index and then its platforms, which have gone with it.
		deleted, err := s.readCurrent(ctx, func(v view) (*proto.DeletedManifest, error) { return v.deleted(d.Repository, d.Reference) })
		if err != nil || deleted == nil || deleted.GetSingledOut() {
			return nil, cmp.Or(err, absent)
		}
	}
	return s.sparedOf(ctx, families, d.Forever)
}

// deleteTagForever ends the tag's history last, so that a call that was cut off can be repeated.
func (s *Store) deleteTagForever(ctx context.Context, d Deletion) ([]Spared, error) {
	repository, tag := d.Repository, d.Reference
	result, absent := s.propose(ctx, &proto.Command{Forever: true, Body: &proto.Command_DeleteTag{DeleteTag: &proto.DeleteTag{
		Repository: repository, Tag: tag, Precondition: d.Precondition,
	}}})
	var digests []string
	if absent == nil {
		digests = append(digests, result.GetDigest())
	} else if !IsAbsent(absent) && !errors.Is(absent, ErrTagUnknown) {
		return nil, absent
	}
	err := s.read(ctx, func(v view) error {
		return s.eachTagChange(v, repository, tag, func(c RecordedChange) bool {
			digests = append(digests, c.GetOldDigest())
			return true
		})
	})
	if err != nil || len(digests) == 0 {
		return nil, cmp.Or(err, absent)
	}
	former, err := s.readCurrent(ctx, func(v view) (map[string][]string, error) { return s.formerTags(v, repository) })
	if err != nil {
		return nil, err
	}
	var spared []Spared
	var own []string
	for _, digest := range slices.Compact(slices.Sorted(slices.Values(digests))) {
		if others := slices.DeleteFunc(former[digest], func(other string) bool { return other == tag }); len(others) == 0 {
			own = append(own, digest)
		} else {
			spared = append(spared, Spared{Digest: digest, Reason: "the history of the tag " + others[0] + " has it too"})
		}
	}
	families, err := s.families(ctx, d, own)
	if err != nil {
		return nil, err
	}
	if _, err := s.pruneFamilies(ctx, d, families); err != nil {
		return nil, cutShort(err)
	}
	_, err = s.propose(ctx, &proto.Command{Forever: true, Body: &proto.Command_ForgetTag{ForgetTag: &proto.ForgetTag{Repository: repository, Tag: tag}}})
	if err != nil {
		return nil, cutShort(err)
	}
	needed, err := s.sparedOf(ctx, families, true)
	return append(spared, needed...), err
}

// historyLooks bounds the changes of a repository that formerTags reads.
const historyLooks = 10_000

// formerTags returns the tags that can be restored, by digest. Signatures' tags don't count: they go with their image.
func (s *Store) formerTags(v view, repository string) (map[string][]string, error) {
	begins, err := s.historyBegins(v)
	if err != nil {
		return nil, err
	}
	changes := namedChanges{view: v, repository: repository, limit: historyLooks, ends: func(c RecordedChange) bool { return c.GetTimeUnixMs() < begins }}
	if err := changes.read(); err != nil {
		return nil, err
	}
	tags, forgotten := map[string][]string{}, map[string]bool{}
	for _, c := range changes.found {
		name, digest := c.GetTag(), c.GetOldDigest()
		isGone := c.GetForever() && slices.Contains(c.GetDetails(), detailWithImage)
		switch subject, err := v.tagSubject(repository, name, digest); {
		case err != nil:
			return nil, err
		case name == "", forgotten[name], subject != "":
		case c.GetAction() == proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED:
			forgotten[name] = true
		case digest != "" && !isGone && !slices.Contains(tags[digest], name):
			tags[digest] = append(tags[digest], name)
		}
	}
	return tags, nil
}

// families leaves out the images that are gone.
func (s *Store) families(ctx context.Context, d Deletion, digests []string) (all []*family, _ error) {
	for _, digest := range digests {
		err := s.read(ctx, atLevel(historyLevel, func(v view) error {
			f, err := s.familyOf(v, d.Repository, digest)
			if err == nil && len(f.digests) > 0 {
				f.isNamed = digest == d.Reference
				all = append(all, f)
			}
			return err
		}))
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// pruneFamilies moves what nothing else needs into history, and for good then drops it there. So a call that was cut off leaves nothing
// pullable that the next one would not find. A part that several of the images share goes with the last of them.
func (s *Store) pruneFamilies(ctx context.Context, d Deletion, families []*family) (Retired, error) {
	p := pruning{store: s, command: &proto.Prune{Repository: d.Repository}, Now: true, Forever: d.Forever}
	if isDigest(d.Reference) {
		p.command.Named = d.Reference
	}
	prune := func(parents ...bucket) error {
		for _, f := range families {
			targets, err := s.readCurrent(ctx, func(v view) ([]*proto.Target, error) { return s.unneeded(v, f, parents...) })
			if err == nil {
				err = p.run(ctx, targets)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	err := prune(bucketManifestParents)
	if err == nil && d.Forever {
		p.command.FromHistory = true
		err = prune(bucketManifestParents, bucketDeletedParents)
	}
	return p.done, err
}

// sparedOf names what is left of deleted images because something else needs it. What belongs to that stays too, and is not named.
func (s *Store) sparedOf(ctx context.Context, families []*family, forever bool) (spared []Spared, _ error) {
	named := map[string]bool{}
	for _, f := range families {
		err := s.read(ctx, func(v view) error {
			for _, digest := range f.digests {
				manifest, live, err := v.anyManifest(f.repository, digest)
				if err != nil {
					return err
				}
				if manifest == nil || named[digest] || !live && !forever {
					continue
				}
				parents := []bucket{bucketManifestParents}
				if !live {
					parents = append(parents, bucketDeletedParents)
				}
				why, err := s.whyNeeded(v, f, digest, parents...)
				if err != nil {
					return err
				}
				if live && f.isPart[digest] && !named[f.digests[0]] {
					why = cmp.Or(why, "an index that stays lists it")
				}
				if why != "" {
					named[digest] = true
					spared = append(spared, Spared{Digest: digest, Reason: why, InHistory: !live})
				}
			}
			return nil
		})
		if err != nil {
			return nil, cutShort(err)
		}
	}
	return spared, nil
}
