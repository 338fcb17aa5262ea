package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// This file plans deletions. A dry run prints the plan, and DeleteAll carries out the same one.

const (
	// maxPlanned bounds the tags that the patterns of one plan may match.
	maxPlanned = 250_000
	// maxListedTags bounds the tags that the plan for a whole repository names.
	maxListedTags = 10_000
	// signaturePattern begins the patterns that also match tags which are attached to another image.
	signaturePattern = "sha256-"
)

// DeletionQuery names what to delete in a repository, with all that belongs to it.
type DeletionQuery struct {
	Repository string
	// References are digests, which go with their tags, and tags. A tag takes images along only if it is deleted Forever: those that it
	// names and has named.
	References []string
	// Patterns are like References, but need not match anything. Tags may have * and ?, and immutable ones are left out.
	Patterns []string
	// Forever deletes the history too, or just that if the rest was deleted before.
	Forever bool
}

// DeletionPlan says what a deletion takes, and what it leaves.
type DeletionPlan struct {
	// References are the tags and digests that can be deleted, in the order in which that works.
	References []string
	// Refused are the others that the query names, and Unmatched its patterns that match nothing.
	Refused   []RefusedReference
	Unmatched []string
	// Immutable are the tags that patterns have left out, and Pinned the deleted ones whose images somebody has downloaded since.
	Immutable, Pinned []string
	// Tags are all that go, sorted. MoreTags says that a whole repository has further ones.
	Tags     []string
	MoreTags bool
	// Manifests are the digests that leave the repository or, for good, its history.
	Manifests []string
	Spared    []Spared
	// ClockUnixMs is the state's time when it was made.
	ClockUnixMs int64

	// named has the present tags among References.
	named map[string]*proto.Target
	// earlier has the images of each tag that goes for good.
	earlier map[string][]string
	// targets leave the repository with the named ones, and historyTargets leave history afterwards.
	targets, historyTargets []*proto.Target
	// newestUnixMs is when the youngest tag or manifest that goes was pushed.
	newestUnixMs int64
}

// RefusedReference is a tag or digest that can't be deleted, with the error of Delete.
type RefusedReference struct {
	Reference string
	Err       error
}

// Spared is a manifest that a deletion leaves, since something else needs it. What belongs to it stays too, and is not named.
type Spared struct {
	Digest, Reason string
	// InHistory says that it can't be pulled, but restored.
	InHistory bool
}

// ListedError refuses to delete a manifest that an index lists.
type ListedError struct {
	// Tag is one of the index's, if it has any.
	Repository, Index, Tag string
}

func (e *ListedError) Error() string {
	name := e.Repository + "@" + e.Index
	if e.Tag != "" {
		name += " (tag " + e.Tag + ")"
	}
	return "the index " + name + " lists this image, and would break without it: delete the index first"
}

// PlanDeletion changes nothing. Errors: ErrInvalid, ErrUnavailable.
func (s *Store) PlanDeletion(ctx context.Context, query DeletionQuery) (*DeletionPlan, error) {
	return s.planDeletion(ctx, planner{DeletionQuery: query})
}

func (s *Store) planDeletion(ctx context.Context, p planner) (*DeletionPlan, error) {
	return s.readCurrent(ctx, func(v view) (*DeletionPlan, error) {
		p.view, p.store, p.plan = v, s, &DeletionPlan{named: map[string]*proto.Target{}}
		return p.plan, p.run()
	})
}

// planner makes one plan.
type planner struct {
	view
	DeletionQuery
	precondition *proto.Precondition
	// tearsIndexes lets it delete a manifest that an index lists.
	tearsIndexes bool

	store *Store
	plan  *DeletionPlan
}

func (p *planner) run() (err error) {
	if p.plan.ClockUnixMs, err = p.clock(); err != nil {
		return err
	}
	if err := p.readEarlier(); err != nil {
		return err
	}
	references := slices.Clone(p.References)
	for _, pattern := range p.Patterns {
		matches, err := p.match(pattern)
		if err != nil {
			return err
		}
		if len(matches) == 0 {
			p.plan.Unmatched = append(p.plan.Unmatched, pattern)
		}
		references = append(references, matches...)
	}
	for _, reference := range appendNew(nil, references, map[string]bool{}) {
		if err := p.admit(reference); err != nil {
			return err
		}
	}
	if err := p.orderReferences(); err != nil {
		return err
	}
	err = p.addMembers()
	p.plan.Tags = slices.Compact(slices.Sorted(slices.Values(p.plan.Tags)))
	return err
}

func matchesTag(pattern, tag string) bool {
	matches, _ := path.Match(pattern, tag) // match refuses a bad pattern.
	return matches
}

// readEarlier finds the images that the tags of a deletion for good have had.
func (p *planner) readEarlier() error {
	p.plan.earlier = map[string][]string{}
	if !p.Forever || !slices.ContainsFunc(slices.Concat(p.References, p.Patterns), func(name string) bool { return !isDigest(name) }) {
		return nil
	}
	query := namedChanges{repository: p.Repository, limit: maxChanges}
	if len(p.References) == 1 && len(p.Patterns) == 0 {
		query.tag = p.References[0]
	}
	isNamed := setOf(p.References)
	losses, err := p.store.tagLosses(p.view, query, func(tag string) bool {
		return isNamed[tag] || slices.ContainsFunc(p.Patterns, func(pattern string) bool { return matchesTag(pattern, tag) })
	})
	for _, c := range losses {
		p.plan.earlier[c.GetTag()] = append(p.plan.earlier[c.GetTag()], c.GetOldDigest())
	}
	return err
}

// match returns what a pattern stands for. For good, that includes the deleted tags whose images are still kept.
func (p *planner) match(pattern string) (matches []string, _ error) {
	if isDigest(pattern) {
		manifest, isLive, err := p.anyManifest(p.Repository, pattern)
		if err != nil || manifest == nil || !isLive && !p.Forever {
			return nil, err
		}
		return []string{pattern}, nil
	}
	images, err := p.imagesByTag(pattern)
	if err != nil {
		return nil, err
	}
	for _, tag := range slices.Sorted(maps.Keys(images)) {
		subject, subjectErr := p.tagSubject(p.Repository, tag, images[tag])
		isPinned, pinnedErr := p.isPinned(tag)
		if err := errors.Join(subjectErr, pinnedErr); err != nil {
			return nil, err
		}
		switch {
		case subject != "" && !strings.HasPrefix(pattern, signaturePattern):
		case p.store.LocalPolicy().Immutable(p.Repository, tag):
			p.plan.Immutable = append(p.plan.Immutable, tag)
		case isPinned:
			p.plan.Pinned = append(p.plan.Pinned, tag)
		default:
			matches = append(matches, tag)
		}
	}
	return matches, nil
}

// isPinned reports whether a tag is deleted, and has had an image that somebody runs by its digest.
func (p *planner) isPinned(tag string) (bool, error) {
	if isPresent, err := p.Has(bucketTags, keyOf(p.Repository, tag)); err != nil || isPresent {
		return false, err
	}
	for _, digest := range p.plan.earlier[tag] {
		_, isLive, manifestErr := p.anyManifest(p.Repository, digest)
		activity, activityErr := p.activity(p.Repository, digest)
		if err := errors.Join(manifestErr, activityErr); err != nil || isLive && activity.GetDownloaded() {
			return err == nil, err
		}
	}
	return false, nil
}

// imagesByTag returns the tags that match a pattern, each with its image or else with an earlier one that is kept.
func (p *planner) imagesByTag(pattern string) (map[string]string, error) {
	if _, err := path.Match(pattern, ""); err != nil {
		return nil, ReasonOnly(invalidError{fmt.Errorf("%q is no pattern for tags: use only * and ? as wildcards", pattern)})
	}
	images := map[string]string{}
	for tag, digests := range p.plan.earlier {
		for i := 0; i < len(digests) && images[tag] == "" && matchesTag(pattern, tag); i++ {
			manifest, _, err := p.anyManifest(p.Repository, digests[i])
			if err != nil {
				return nil, err
			}
			if manifest != nil {
				images[tag] = digests[i]
			}
		}
	}
	literal := pattern[:strings.IndexAny(pattern+"*", `*?[\`)]
	err := p.scanRecords(bucketTags, span{Prefix: keyOf(p.Repository, literal)}, func(rest []byte, record *proto.Tag) error {
		if tag := literal + string(rest); matchesTag(pattern, tag) {
			images[tag] = record.GetDigest()
		}
		if len(images) > maxPlanned {
			return ReasonOnly(invalidError{fmt.Errorf("%q matches more than %d tags: delete them with several narrower patterns", pattern, maxPlanned)})
		}
		return nil
	})
	return images, err
}

// admit adds a reference to the plan, or its refusal. It runs the checks of the command that deletes it.
func (p *planner) admit(reference string) (err error) {
	judge := p.store.judge(p.view)
	var isInHistory bool
	if isDigest(reference) {
		deleted, deletedErr := p.deleted(p.Repository, reference)
		if deletedErr != nil {
			return deletedErr
		}
		// A script may name an index and then its platforms, which have gone with it. What was deleted alone may have left members.
		isInHistory = deleted != nil
		_, err = judge.checkManifestDeletion(&proto.DeleteManifest{Repository: p.Repository, Digest: reference, Precondition: p.precondition})
	} else {
		isInHistory = len(p.plan.earlier[reference]) > 0
		var tag *proto.Tag
		tag, err = judge.checkTagDeletion(&proto.DeleteTag{Repository: p.Repository, Tag: reference, Precondition: p.precondition})
		if err == nil {
			p.plan.named[reference] = &proto.Target{Tag: reference, Digest: tag.GetDigest(), PushedUnixMs: tag.GetUpdatedUnixMs()}
		}
	}
	refused, isRefused := errors.AsType[*refusal](err)
	if err != nil && !isRefused {
		return err
	}
	if isRefused {
		err = refusalError(refused.result)
	}
	if err == nil || isInHistory && isAbsentName(err) {
		p.plan.References = append(p.plan.References, reference)
	} else {
		p.plan.Refused = append(p.plan.Refused, RefusedReference{reference, err})
	}
	return nil
}

func isAbsentName(err error) bool { return IsAbsent(err) || errors.Is(err, ErrTagUnknown) }

// judge returns a transaction that can run the checks of commands, and nothing that writes.
func (s *Store) judge(v view) *commandTx {
	return &commandTx{view: v, policy: s.LocalPolicy(), level: s.Level()}
}

// orderReferences puts tags first, and each index before what it lists.
func (p *planner) orderReferences() error {
	depth := map[string]int{}
	for _, reference := range p.plan.References {
		if !isDigest(reference) {
			continue
		}
		above, err := p.indexesAbove(p.Repository, reference, maxRelatives, bucketManifestParents)
		if err != nil {
			return err
		}
		depth[reference] = 1 + len(above)
	}
	slices.SortStableFunc(p.plan.References, func(a, b string) int { return cmp.Compare(depth[a], depth[b]) })
	return nil
}

// addMembers adds all that goes with the references.
func (p *planner) addMembers() error {
	for tag, target := range p.plan.named {
		p.plan.Tags = append(p.plan.Tags, tag)
		p.plan.newestUnixMs = max(p.plan.newestUnixMs, target.GetPushedUnixMs())
		if p.Forever {
			p.plan.earlier[tag] = append(p.plan.earlier[tag], target.GetDigest())
		}
	}
	if !p.Forever && !slices.ContainsFunc(p.plan.References, isDigest) {
		return p.addAlone()
	}
	reader, err := p.store.newFamilyReader(p.view, p.Repository)
	if err != nil {
		return err
	}
	if err := reader.gather(p.images()); err != nil {
		return err
	}
	live, err := p.judgeUntilAdmitted(reader)
	if err != nil {
		return err
	}
	last := live
	if p.Forever {
		last = p.newVerdict(reader)
		last.ofHistory, last.reasons = true, maps.Clone(live.reasons)
		if err := last.settle(); err != nil {
			return err
		}
	}
	return p.addVerdicts(live, last)
}

// addAlone is for digests below familyLevel, where an undo would not bring the tags of their members back.
func (p *planner) addAlone() error {
	for _, digest := range slices.Clone(p.plan.References) {
		if !isDigest(digest) {
			continue
		}
		isRefused, err := p.refuseIfListed(digest, func(string) bool { return false })
		if err != nil {
			return err
		}
		if isRefused {
			continue
		}
		tags, err := p.digestsIn(p.Repository, digest, bucketTagsByManifest)
		if err != nil {
			return err
		}
		p.plan.Tags = append(p.plan.Tags, tags...)
		p.plan.Manifests = append(p.plan.Manifests, digest)
	}
	return nil
}

// images returns the digests that the references stand for.
func (p *planner) images() (digests []string) {
	for _, reference := range p.plan.References {
		if isDigest(reference) {
			digests = append(digests, reference)
		}
		digests = append(digests, p.plan.earlier[reference]...)
	}
	return digests
}

func (p *planner) newVerdict(reader *familyReader) *verdict {
	j := &verdict{
		familyReader: reader, images: p.images(), forever: p.Forever,
		namedDigests: map[string]bool{}, namedTags: map[string]bool{}, reasons: map[string]string{},
	}
	j.isImage = setOf(j.images)
	for _, reference := range p.plan.References {
		j.namedDigests[reference] = isDigest(reference)
		j.namedTags[reference] = !isDigest(reference)
	}
	return j
}

// judgeUntilAdmitted refuses the digests that an index lists which stays, and judges again without them.
func (p *planner) judgeUntilAdmitted(reader *familyReader) (*verdict, error) {
	for {
		j := p.newVerdict(reader)
		if err := j.settle(); err != nil {
			return nil, err
		}
		refusedBefore := len(p.plan.Refused)
		for _, digest := range slices.Clone(p.plan.References) {
			if !isDigest(digest) {
				continue
			}
			if _, err := p.refuseIfListed(digest, func(index string) bool { return j.goes[index] }); err != nil {
				return nil, err
			}
			p.refuseIfNothingIsLeft(j, digest)
		}
		if len(p.plan.Refused) == refusedBefore {
			return j, nil
		}
	}
}

func (p *planner) refuse(reference string, err error) {
	p.plan.References = slices.DeleteFunc(p.plan.References, func(other string) bool { return other == reference })
	p.plan.Refused = append(p.plan.Refused, RefusedReference{reference, err})
}

// refuseIfListed does not let a deletion tear a part out of an index. It guards against mistakes, not against an index that is
// pushed meanwhile.
func (p *planner) refuseIfListed(digest string, goes func(index string) bool) (isRefused bool, _ error) {
	indexes, err := p.digestsIn(p.Repository, digest, bucketManifestParents)
	indexes = slices.DeleteFunc(indexes, goes)
	if err != nil || len(indexes) == 0 || p.tearsIndexes {
		return false, err
	}
	tags, _, err := p.Suffixes(bucketTagsByManifest, span{Prefix: keyOf(p.Repository, indexes[0], "")}, 1)
	p.refuse(digest, &ListedError{p.Repository, indexes[0], cmp.Or(tags...)})
	return true, err
}

// refuseIfNothingIsLeft refuses a digest that somebody has deleted before, unless members of it remain to be taken.
func (p *planner) refuseIfNothingIsLeft(j *verdict, digest string) {
	if p.Forever || j.members[digest].isLive || !slices.Contains(p.plan.References, digest) {
		return
	}
	deleted, _ := p.deleted(p.Repository, digest) // It was read before.
	isLeft := func(below string) bool { return j.goes[below] && j.members[below].isLive }
	if deleted.GetSingledOut() && !slices.ContainsFunc(j.members[digest].below(), isLeft) {
		p.refuse(digest, fmt.Errorf("%w: %s in repository %q", ErrManifestUnknown, digest, p.Repository))
	}
}

// addVerdicts enters what leaves the repository, and what is gone in the end.
func (p *planner) addVerdicts(live, last *verdict) (err error) {
	if p.plan.targets, err = live.tags(); err != nil {
		return err
	}
	for _, tag := range p.plan.targets {
		p.plan.Tags = append(p.plan.Tags, tag.GetTag())
		p.plan.newestUnixMs = max(p.plan.newestUnixMs, tag.GetPushedUnixMs())
	}
	for _, digest := range live.order {
		m := live.members[digest]
		leaves, isDropped := live.goes[digest] && m.isLive, p.Forever && last.goes[digest]
		if leaves {
			p.plan.targets = append(p.plan.targets, &proto.Target{Digest: digest})
		}
		if isDropped {
			p.plan.historyTargets = append(p.plan.historyTargets, &proto.Target{Digest: digest})
		}
		if isDropped || leaves && !p.Forever {
			p.plan.Manifests = append(p.plan.Manifests, digest)
			p.plan.newestUnixMs = max(p.plan.newestUnixMs, m.record.GetCreatedUnixMs())
		}
	}
	for _, digest := range appendNew(nil, slices.Concat(live.bordering(), last.bordering()), map[string]bool{}) {
		isInHistory := live.goes[digest] || !live.members[digest].isLive
		if p.Forever || !isInHistory {
			p.plan.Spared = append(p.plan.Spared, Spared{Digest: digest, Reason: last.reasons[digest], InHistory: isInHistory})
		}
	}
	return nil
}

// PlanRepositoryDeletion names the tags that go with a whole repository. Errors: those of DeleteRepository.
func (s *Store) PlanRepositoryDeletion(ctx context.Context, repository string, forever bool) (*DeletionPlan, error) {
	if err := s.checkNoImmutable(ctx, repository); err != nil {
		return nil, err
	}
	return s.readCurrent(ctx, func(v view) (plan *DeletionPlan, err error) {
		plan = &DeletionPlan{}
		if plan.Tags, plan.MoreTags, err = v.Suffixes(bucketTags, span{Prefix: keyOf(repository, "")}, maxListedTags); err != nil {
			return nil, err
		}
		if forever {
			if hasHistory, err := v.HasPrefix(bucketDeleted, keyOf(repository, "")); err != nil || hasHistory {
				return plan, err
			}
		}
		return plan, v.notFound(repository, nil)
	})
}
