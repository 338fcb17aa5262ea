package metadata

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file carries out the plan of a deletion, in steps that can be repeated after any of them:
//
//  1. The named tag or manifest goes, with the checks and the precondition of any deletion.
//  2. The members move to history. Prune checks each again, so a plan that has become old tears nothing.
//  3. For good, they leave history. Since they were all there first, a call that is cut off leaves nothing pullable that the next one
//     would not find.
//  4. For good, the tag's history ends, by which the next call would have found its images.

// Deletion is a DeletionQuery for one tag or digest.
type Deletion struct {
	Repository, Reference string
	// Forever unlinks blobs at once. They go after the grace, or with CollectNow.
	Forever      bool
	Precondition *proto.Precondition
	// PlannedUnixMs is the ClockUnixMs of a plan that somebody has agreed to, or 0. Nothing is deleted if that would take something newer.
	PlannedUnixMs int64
}

// Delete plans a deletion, carries it out, and returns what has gone and what has stayed. Errors: those of DeleteTag and
// DeleteManifest, *ListedError, ErrChanged.
func (s *Store) Delete(ctx context.Context, d Deletion) (*DeletionPlan, error) {
	return s.delete(ctx, d, false)
}

// DeleteForever is Delete for good, also of a manifest that an index lists. With an empty reference it deletes the repository. Errors:
// those of Delete and DeleteRepository.
func (s *Store) DeleteForever(ctx context.Context, repository, reference string, wanted *proto.Precondition) error {
	if reference == "" {
		return s.deleteRepositoryForever(ctx, repository)
	}
	_, err := s.delete(ctx, Deletion{Repository: repository, Reference: reference, Forever: true, Precondition: wanted}, true)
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

func (s *Store) delete(ctx context.Context, d Deletion, tearsIndexes bool) (*DeletionPlan, error) {
	query := DeletionQuery{Repository: d.Repository, References: []string{d.Reference}, Forever: d.Forever}
	plan, err := s.planDeletion(ctx, planner{DeletionQuery: query, precondition: d.Precondition, tearsIndexes: tearsIndexes})
	switch {
	case err != nil:
		return nil, err
	case len(plan.Refused) > 0:
		return nil, plan.Refused[0].Err
	case d.PlannedUnixMs != 0 && plan.newestUnixMs > d.PlannedUnixMs:
		return nil, errPushedSincePlan(d.Reference)
	}
	if err := s.deleteNamed(ctx, d, plan); err != nil {
		return nil, err
	}
	if err := s.deleteMembers(ctx, d, plan); err != nil {
		return nil, cutShort(err)
	}
	return plan, cutShort(s.correct(ctx, d, plan))
}

func errPushedSincePlan(reference string) error {
	return fmt.Errorf("%w: something was pushed that would go with %s, so that was not deleted: look at the plan again", ErrChanged, reference)
}

// deleteNamed does not let a tag take an image along that the plan does not know.
func (s *Store) deleteNamed(ctx context.Context, d Deletion, plan *DeletionPlan) error {
	if isDigest(d.Reference) {
		if err := s.deleteManifest(ctx, d.Repository, d.Reference, d.Precondition, d.Forever); !IsAbsent(err) {
			return err
		}
		return nil // History has it, or another deletion was faster.
	}
	command := &proto.DeleteTag{Repository: d.Repository, Tag: d.Reference, Precondition: d.Precondition}
	tag := plan.named[d.Reference]
	if tag == nil {
		return nil
	}
	isPinned := d.Forever || d.PlannedUnixMs != 0
	if isPinned {
		command.Precondition = &proto.Precondition{Digests: []string{tag.GetDigest()}}
	}
	_, err := s.propose(ctx, &proto.Command{Forever: d.Forever, Body: &proto.Command_DeleteTag{DeleteTag: command}})
	if isPinned && d.Precondition == nil && errors.Is(err, ErrPrecondition) {
		return errPushedSincePlan(d.Reference)
	}
	return err
}

func (s *Store) deleteMembers(ctx context.Context, d Deletion, plan *DeletionPlan) error {
	p := pruning{store: s, command: &proto.Prune{Repository: d.Repository}, Now: true, Forever: d.Forever}
	if isDigest(d.Reference) {
		p.command.Named = d.Reference
	}
	if err := p.run(ctx, plan.targets); err != nil || !d.Forever {
		return err
	}
	p.command.FromHistory = true
	if err := p.run(ctx, plan.historyTargets); err != nil || isDigest(d.Reference) {
		return err
	}
	forget := &proto.ForgetTag{Repository: d.Repository, Tag: d.Reference}
	if s.Level() >= releasesLevel {
		forget.Digests = sparedImages(plan, d.Reference)
	}
	_, err := s.propose(ctx, &proto.Command{Forever: true, Body: &proto.Command_ForgetTag{ForgetTag: forget}})
	return err
}

// sparedImages returns the first images of a tag that stay.
func sparedImages(plan *DeletionPlan, tag string) []string {
	isGone := setOf(plan.Manifests)
	digests := appendNew(nil, plan.earlier[tag], isGone)
	return digests[:min(len(digests), targetsAtOnce)]
}

// correct moves what a push has saved meanwhile from the plan's losses to what it has spared.
func (s *Store) correct(ctx context.Context, d Deletion, plan *DeletionPlan) error {
	if len(plan.targets)+len(plan.historyTargets) == 0 {
		return nil
	}
	return s.read(ctx, func(v view) error {
		for _, target := range plan.targets {
			now, err := v.tagTarget(d.Repository, target.GetTag())
			if err != nil {
				return err
			}
			if now.GetDigest() != "" {
				plan.Tags = slices.DeleteFunc(plan.Tags, func(tag string) bool { return tag == target.GetTag() })
			}
		}
		var gone []string
		for _, digest := range plan.Manifests {
			manifest, isLive, err := v.anyManifest(d.Repository, digest)
			if err != nil {
				return err
			}
			if isLive || manifest != nil && d.Forever {
				plan.Spared = append(plan.Spared, Spared{Digest: digest, Reason: "something has come to need it meanwhile", InHistory: !isLive})
			} else {
				gone = append(gone, digest)
			}
		}
		plan.Manifests = gone
		return nil
	})
}
