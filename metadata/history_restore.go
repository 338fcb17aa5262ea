package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// A restore brings an image back whole or not at all: an index with all the parts that it had.

// maxRestoredReferrers bounds the referrers that come back with one subject. Others can be restored by their digests.
const maxRestoredReferrers = 1000

func init() {
	declareCommand((*commandTx).restoreTag, commandKind{changesImages: true, level: historyLevel, obeysQuotas: true})
	declareCommand((*commandTx).restoreMissing, commandKind{changesImages: true, level: historyLevel, obeysQuotas: true})
}

// isRestorable reports whether the repository has a manifest, or history has all that it takes. known has earlier answers.
func (v view) isRestorable(repository, digest string, known map[string]bool) (restorable bool, err error) {
	if answer, asked := known[digest]; asked {
		return answer, nil
	}
	known[digest] = false
	defer func() { known[digest] = restorable }()
	if live, err := v.Has(bucketManifestAges, keyOf(repository, digest)); err != nil || live {
		return live, err
	}
	deleted, err := v.deleted(repository, digest)
	if err != nil || deleted == nil {
		return false, err
	}
	for _, part := range deleted.GetManifest().GetManifests() {
		there, err := v.isRestorable(repository, part.GetDigest(), known)
		if err != nil || !there && !slices.Contains(deleted.GetAbsent(), part.GetDigest()) {
			return false, err
		}
	}
	return true, nil
}

// errUnfinished ends a restore that has done enough for one command. Parts come first, so the same command can go on.
var errUnfinished = errors.New("unfinished")

// unfinished turns errUnfinished into the command's answer.
func (c *commandTx) unfinished(err error) error {
	if c.result.Unfinished = errors.Is(err, errUnfinished); c.result.GetUnfinished() {
		return nil
	}
	return err
}

// restorer restores images of one repository in one command.
type restorer struct {
	*commandTx
	repository          string
	restorable, visited map[string]bool
}

func (c *commandTx) restorer(repository string) restorer {
	c.cause = proto.ChangeCause_CHANGE_CAUSE_RESTORE
	return restorer{c, repository, map[string]bool{}, map[string]bool{}}
}

// image restores a manifest with its parts and referrers, and reports whether it is there now.
func (r restorer) image(digest string) (there bool, err error) {
	if there, err = r.isRestorable(r.repository, digest, r.restorable); err != nil || !there || r.visited[digest] {
		return there, err
	}
	r.visited[digest] = true
	manifest, _, err := r.anyManifest(r.repository, digest)
	if err != nil {
		return false, err
	}
	for _, part := range manifest.GetManifests() {
		isWithdrawn, err := r.isWithdrawn(manifest, part.GetDigest())
		if err == nil && !isWithdrawn {
			_, err = r.image(part.GetDigest())
		}
		if err != nil {
			return false, err
		}
	}
	deleted, err := r.deleted(r.repository, digest)
	if err != nil || deleted == nil {
		return true, err
	}
	if err := r.referrers(deleted); err != nil {
		return false, err
	}
	if r.isOverBudget(int(r.result.GetManifests())) {
		return false, errUnfinished
	}
	if err := r.undelete(deleted); err != nil || deleted.GetAttachedBy() == "" {
		return true, err
	}
	if taken, err := r.Has(bucketTags, keyOf(r.repository, deleted.GetAttachedBy())); err != nil || taken {
		return true, err
	}
	return true, r.tag(deleted.GetAttachedBy(), digest, r.now, nil)
}

// isWithdrawn reports whether an entry in a list of referrers is a signature that somebody has deleted by itself.
func (r restorer) isWithdrawn(index *proto.Manifest, part string) (bool, error) {
	if r.level < releasesLevel {
		return false, nil
	}
	deleted, deletedErr := r.deleted(r.repository, part)
	isNeeded, err := r.needsPart(r.repository, index, part)
	return deleted.GetSingledOut() && !isNeeded, errors.Join(deletedErr, err)
}

// undelete moves a manifest from history into the repository.
func (r restorer) undelete(deleted *proto.DeletedManifest) error {
	manifest := deleted.GetManifest()
	digest := manifest.GetDigest()
	if err := r.checkUnrestricted(r.repository, digest); err != nil {
		return err
	}
	for _, blob := range blobsOf(manifest) {
		kept, err := r.Has(bucketBlobClaims, claimKey(blob, r.repository, digest))
		if err == nil && kept {
			err = r.link(r.repository, blob)
		}
		if err != nil {
			return err
		}
	}
	r.result.Manifests++
	return errors.Join(
		r.ensureRepository(r.repository),
		r.restoreDescription(r.repository),
		r.releaseDeleted(r.repository, deleted, r.now),
		r.put(bucketManifests, keyOf(r.repository, digest), manifest),
		r.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED, Repository: r.repository, NewDigest: digest}),
		r.enterManifest(r.repository, manifest),
		r.markReferences(r.repository, manifest, true),
		r.recheckManifest(r.repository, digest),
	)
}

// referrers restores what went with a subject, but not a signature that somebody has withdrawn.
func (r restorer) referrers(subject *proto.DeletedManifest) error {
	digests, _, err := r.Suffixes(bucketDeletedReferrers, span{Prefix: keyOf(r.repository, subject.GetManifest().GetDigest(), "")}, maxRestoredReferrers)
	if err != nil {
		return err
	}
	for _, digest := range digests {
		referrer, err := r.deleted(r.repository, digest)
		if err == nil && !referrer.GetSingledOut() {
			_, err = r.image(digest)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r restorer) tag(name, digest string, pushed int64, earlier *proto.Tag) error {
	r.result.Tags++
	return errors.Join(r.putTag(r.repository, name, r.restoredTag(digest, pushed, earlier)), r.recheckManifest(r.repository, digest))
}

func (c *commandTx) restoreTag(command *proto.RestoreTag) error {
	repository, digest := command.GetRepository(), command.GetDigest()
	if err := c.checkRestore(command); err != nil {
		return err
	}
	r := c.restorer(repository)
	switch there, err := r.image(digest); {
	case err != nil:
		return c.unfinished(err)
	case !there:
		return refuse(proto.Refusal_REFUSAL_NOT_IN_HISTORY, "%s@%s, or a part of it, is not kept", repository, digest)
	case command.GetTag() == "":
		return errors.Join(c.touchManifest(repository, digest), c.confirmManifest(repository, digest))
	}
	return r.tag(command.GetTag(), digest, c.now, command.GetEarlier())
}

// checkRestore refuses a restore where a push would be refused, or if the tag has moved since the digest was chosen.
func (c *commandTx) checkRestore(command *proto.RestoreTag) error {
	repository, tag := command.GetRepository(), command.GetTag()
	if tag == "" {
		return c.checkManifestPrecondition(command.GetPrecondition(), repository, command.GetDigest())
	}
	if !isName(tag) {
		return invalid("tag %q", tag)
	}
	if err := c.checkTagPreconditions(command.GetPrecondition(), repository, []string{tag}); err != nil {
		return err
	}
	var current proto.Tag
	if _, err := c.Record(bucketTags, keyOf(repository, tag), &current); err != nil {
		return err
	}
	if command.Seen != nil && command.GetSeen() != current.GetDigest() {
		return refusePrecondition(tag, current.GetDigest())
	}
	return c.checkTagMoves(repository, []string{tag}, command.GetDigest())
}

func (c *commandTx) restoreMissing(command *proto.RestoreMissing) error {
	r := c.restorer(command.GetRepository())
	err := c.eachTarget(command.GetTargets(), func(target *proto.Target) error {
		var current proto.Tag
		taken, err := c.Record(bucketTags, keyOf(r.repository, target.GetTag()), &current)
		there := current.GetDigest() == target.GetDigest()
		if err == nil && !taken {
			there, err = r.image(target.GetDigest())
		}
		if err == nil && !there {
			c.result.Skipped++
		}
		if err != nil || !there || taken || target.GetTag() == "" {
			return err
		}
		// Its pulls went with it, and rules must not take it for unused.
		return errors.Join(r.tag(target.GetTag(), target.GetDigest(), cmp.Or(target.GetPushedUnixMs(), c.now), target.GetEarlier()),
			c.editActivity(r.repository, target.GetTag(), c.notePull))
	})
	return c.unfinished(err)
}

// TagRestore says what a tag is to point at again: Digest, or what it did At a time, or else its previous image.
type TagRestore struct {
	// Without a Tag, the image of Digest is restored alone.
	Repository, Tag, Digest string
	At                      time.Time
	Precondition            *proto.Precondition
}

// RestoreTag points a tag at an earlier image, and returns its digest. If the image was deleted, it comes back with all that
// belongs to it. Errors: ErrNotInHistory, ErrPrecondition, also if the tag moves while its history is read,
// ErrTagImmutable, ErrQuota, ErrCached, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RestoreTag(ctx context.Context, wanted TagRestore) (digest string, err error) {
	command, err := s.restoreCommand(ctx, wanted)
	if err != nil {
		return "", err
	}
	for result := (&proto.Result{Unfinished: true}); result.GetUnfinished(); {
		if result, err = s.proposeWithinQuota(ctx, &proto.Command{Body: &proto.Command_RestoreTag{RestoreTag: command}}); err != nil {
			return "", err
		}
	}
	// Now that the image is there, retention takes no more of its members.
	lost, err := s.readCurrent(ctx, func(v view) ([]*proto.Target, error) {
		return s.lostMembers(v, wanted.Repository, command.GetDigest())
	})
	if err == nil {
		_, err = s.restoreMissing(ctx, wanted.Repository, lost)
	}
	if err != nil {
		// The cause is not wrapped: it would say that nothing has changed.
		return "", fmt.Errorf("%w: %s is back, but not all that belongs to it, so restore that digest again: %s", ErrOutcomeUnknown, command.GetDigest(), err.Error())
	}
	return command.GetDigest(), nil
}

// restoreCommand looks up in a tag's history what the command needs to know.
func (s *Store) restoreCommand(ctx context.Context, wanted TagRestore) (*proto.RestoreTag, error) {
	command := &proto.RestoreTag{Repository: wanted.Repository, Tag: wanted.Tag, Digest: wanted.Digest, Precondition: wanted.Precondition}
	return command, s.read(ctx, func(v view) (err error) {
		if err := s.checkNotCached(wanted.Repository); err != nil {
			return err
		}
		if wanted.Digest == "" {
			command.Seen = new(string)
			*command.Seen, command.Digest, err = s.earlierDigest(v, wanted.Repository, wanted.Tag, wanted.At)
		}
		if err == nil && wanted.Tag != "" {
			command.Earlier, err = s.earlierRecord(v, wanted.Repository, wanted.Tag, command.GetDigest())
		}
		return err
	})
}

// lostMembers returns the tags and manifests of an image that have gone with it, with another image or with the repository, or that
// retention has taken. What somebody has deleted by itself stays away.
func (s *Store) lostMembers(v view, repository, digest string) (lost []*proto.Target, err error) {
	reader, err := s.newFamilyReader(v, repository)
	if err != nil {
		return nil, err
	}
	if err := reader.gather([]string{digest}); err != nil {
		return nil, err
	}
	isMember := map[string]bool{}
	var tags []string
	err = walk([]string{digest}, func(name string) ([]string, error) {
		m := reader.members[name]
		deleted, err := v.deleted(repository, name)
		if err != nil || m == nil || deleted.GetSingledOut() {
			return nil, err
		}
		isMember[name] = true
		if deleted != nil {
			lost = append(lost, &proto.Target{Digest: name})
		}
		tags = append(tags, m.formerSignatureTags...)
		for tag, indexes := range m.PlatformTags {
			if slices.ContainsFunc(indexes, func(index string) bool { return isMember[index] }) {
				tags = append(tags, tag)
			}
		}
		// An index that it has merged may have been a release, and have gone by itself.
		jobs := slices.DeleteFunc(slices.Clone(m.jobs), func(job string) bool { return reader.members[job].IsRelease })
		return slices.Concat(m.manifests(), jobs), nil
	})
	if err != nil {
		return nil, err
	}
	for _, tag := range slices.Compact(slices.Sorted(slices.Values(tags))) {
		last, err := s.tagChanges(v, repository, tag, lastPlace, 1)
		if err != nil {
			return nil, err
		}
		if len(last) == 0 || last[0].GetNewDigest() != "" {
			continue
		}
		if last[0].GetCause() == proto.ChangeCause_CHANGE_CAUSE_UNSPECIFIED && !slices.Contains(last[0].GetDetails(), detailWithImage) {
			continue
		}
		if isMember[last[0].GetOldDigest()] {
			lost = append(lost, &proto.Target{Tag: tag, Digest: last[0].GetOldDigest(), Earlier: last[0].GetOldTag()})
		}
	}
	return lost, nil
}

// Restored counts what a restore has brought back.
type Restored struct {
	Tags, Images int
	// Skipped counts tags that were pushed anew since, and tags and images that history no longer keeps.
	Skipped int
}

func (s *Store) restoreMissing(ctx context.Context, repository string, targets []*proto.Target) (restored Restored, err error) {
	for len(targets) > 0 {
		result, err := s.proposeWithinQuota(ctx, &proto.Command{Body: &proto.Command_RestoreMissing{RestoreMissing: &proto.RestoreMissing{
			Repository: repository, Targets: targets[:min(len(targets), targetsAtOnce)],
		}}})
		if err != nil {
			return restored, err
		}
		restored.Tags += int(result.GetTags())
		restored.Images += int(result.GetManifests())
		restored.Skipped += int(result.GetSkipped())
		targets = targets[result.GetHandled():]
	}
	return restored, nil
}

// RestoreRepository brings back what went when a repository was last deleted, with the times of its pushes. What was pushed
// since stays. It takes several commands, and can be repeated. Errors: ErrNotInHistory, ErrQuota, ErrCached,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RestoreRepository(ctx context.Context, repository string) (Restored, error) {
	targets, err := s.lastDeletion(ctx, repository)
	if err := cmp.Or(err, s.checkNotCached(repository)); err != nil {
		return Restored{}, err
	}
	if len(targets) == 0 {
		return Restored{}, fmt.Errorf("%w: no deletion of repository %q is on record", ErrNotInHistory, repository)
	}
	restored, err := s.restoreMissing(ctx, repository, targets)
	if restored.Tags+restored.Images > 0 {
		return restored, cutShort(err)
	}
	if err == nil && restored.Skipped == len(targets) {
		err = fmt.Errorf("%w: the images of repository %q are no longer kept", ErrNotInHistory, repository)
	}
	return restored, err
}

// lastDeletion returns what the last deletion of a repository took, even if that was cut off.
func (s *Store) lastDeletion(ctx context.Context, repository string) (targets []*proto.Target, err error) {
	if !isName(repository) {
		return nil, nil
	}
	begins, err := s.readLocal(s.historyBegins)
	if err != nil {
		return nil, err
	}
	for query := (TrailQuery{Repository: repository, Since: time.UnixMilli(begins), Limit: maxPage}); ; {
		changes, err := s.Trail(ctx, query)
		for _, change := range changes {
			query.Before = change.Place
			if change.GetAction() == proto.ChangeAction_CHANGE_ACTION_REPOSITORY_CREATED && len(targets) > 0 {
				return targets, err
			}
			if change.GetCause() == proto.ChangeCause_CHANGE_CAUSE_REPOSITORY && change.GetOldDigest() != "" {
				targets = append(targets, &proto.Target{
					Tag: change.GetTag(), Digest: change.GetOldDigest(), PushedUnixMs: change.GetPushedUnixMs(), Earlier: change.GetOldTag(),
				})
			}
		}
		if err != nil || len(changes) < query.Limit {
			return targets, err
		}
	}
}
