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
//  1. The named tags and manifests go, with the checks and the precondition of any deletion.
//  2. The members move to history. Prune checks each again, so a plan that has become old tears nothing.
//  3. For good, they leave history. Since they were all there first, a call that is cut off leaves nothing pullable that the next one
//     would not find.
//  4. For good, the tags' histories end, by which the next call would have found their images.

// Deletion is a DeletionQuery for one tag or digest.
type Deletion struct {
	Repository, Reference string
	// Forever unlinks blobs at once. They go after the grace, or with CollectNow.
	Forever      bool
	Precondition *proto.Precondition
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
	if err != nil {
		return nil, err
	}
	if len(plan.Refused) > 0 {
		return nil, plan.Refused[0].Err
	}
	run := deletionRun{store: s, repository: d.Repository, forever: d.Forever, precondition: d.Precondition, pinsTags: d.Forever, plan: plan}
	if err := run.carryOut(ctx); err != nil {
		return nil, err
	}
	return plan, nil
}

// DeleteAll carries out the plan of a query, and leaves out what that refuses. plannedUnixMs is the ClockUnixMs of the plan that
// somebody has agreed to: nothing is deleted if that would take something newer. After an error, the plan has only the References
// that are gone. Errors: those of PlanDeletion and Delete.
func (s *Store) DeleteAll(ctx context.Context, query DeletionQuery, plannedUnixMs int64) (*DeletionPlan, error) {
	plan, err := s.PlanDeletion(ctx, query)
	if err != nil {
		return &DeletionPlan{}, err
	}
	if plan.newestUnixMs > plannedUnixMs {
		return &DeletionPlan{}, fmt.Errorf("%w: something was pushed that would go too, so nothing was deleted: look at the plan again", ErrChanged)
	}
	run := deletionRun{store: s, repository: query.Repository, forever: query.Forever, pinsTags: true, plan: plan}
	if err := run.carryOut(ctx); err != nil {
		return &DeletionPlan{References: plan.References[:run.deleted]}, err
	}
	return plan, nil
}

// deletionRun carries out one plan.
type deletionRun struct {
	store        *Store
	repository   string
	forever      bool
	precondition *proto.Precondition
	// pinsTags refuses a tag that has moved since the plan, so that it takes no image along that the plan does not know.
	pinsTags bool
	plan     *DeletionPlan
	// deleted counts the references that are gone.
	deleted int
}

func (r *deletionRun) carryOut(ctx context.Context) error {
	for _, reference := range r.plan.References {
		err := r.deleteNamed(ctx, reference)
		if err != nil && r.deleted == 0 {
			return err
		}
		if err != nil {
			return cutShort(err)
		}
		r.deleted++
	}
	if err := r.deleteMembers(ctx); err != nil {
		return cutShort(err)
	}
	if err := r.forgetTags(ctx); err != nil {
		return cutShort(err)
	}
	return cutShort(r.correct(ctx))
}

func (r *deletionRun) deleteNamed(ctx context.Context, reference string) error {
	if isDigest(reference) {
		if err := r.store.deleteManifest(ctx, r.repository, reference, r.precondition, r.forever); !IsAbsent(err) {
			return err
		}
		return nil // History has it, or another deletion was faster.
	}
	tag := r.plan.named[reference]
	if tag == nil {
		return nil
	}
	command := &proto.DeleteTag{Repository: r.repository, Tag: reference, Precondition: r.precondition}
	if r.pinsTags {
		command.Precondition = &proto.Precondition{Digests: []string{tag.GetDigest()}}
	}
	_, err := r.store.propose(ctx, &proto.Command{Forever: r.forever, Body: &proto.Command_DeleteTag{DeleteTag: command}})
	if r.precondition == nil && errors.Is(err, ErrPrecondition) {
		return fmt.Errorf("%w: the tag %s has changed meanwhile, so the deletion has stopped before it: look at the plan again", ErrChanged, reference)
	}
	return err
}

func (r *deletionRun) deleteMembers(ctx context.Context) error {
	p := pruning{store: r.store, command: &proto.Prune{Repository: r.repository}, Now: true, Forever: r.forever}
	if err := p.run(ctx, r.plan.targets); err != nil || !r.forever {
		return err
	}
	p.command.FromHistory = true
	for _, reference := range r.plan.References { // What is named leaves history even if a deleted index lists it.
		if !isDigest(reference) {
			continue
		}
		p.command.Named = reference
		if err := p.run(ctx, []*proto.Target{{Digest: reference}}); err != nil {
			return err
		}
	}
	p.command.Named = ""
	return p.run(ctx, r.plan.historyTargets)
}

// forgetTags ends the history of the tags that go for good.
func (r *deletionRun) forgetTags(ctx context.Context) error {
	isGone := setOf(r.plan.Manifests)
	for _, reference := range r.plan.References {
		if !r.forever || isDigest(reference) {
			continue
		}
		forget := &proto.ForgetTag{Repository: r.repository, Tag: reference}
		if r.store.Level() >= releasesLevel {
			spared := slices.DeleteFunc(slices.Clone(r.plan.earlier[reference]), func(digest string) bool { return isGone[digest] })
			spared = appendNew(nil, spared, map[string]bool{})
			forget.Digests = spared[:min(len(spared), targetsAtOnce)]
		}
		if _, err := r.store.propose(ctx, &proto.Command{Forever: true, Body: &proto.Command_ForgetTag{ForgetTag: forget}}); err != nil {
			return err
		}
	}
	return nil
}

// correct moves what a push has saved meanwhile from the plan's losses to what it has spared.
func (r *deletionRun) correct(ctx context.Context) error {
	plan := r.plan
	if len(plan.targets)+len(plan.historyTargets) == 0 {
		return nil
	}
	return r.store.read(ctx, func(v view) error {
		for _, target := range plan.targets {
			now, err := v.tagTarget(r.repository, target.GetTag())
			if err != nil {
				return err
			}
			if now.GetDigest() != "" {
				plan.Tags = slices.DeleteFunc(plan.Tags, func(tag string) bool { return tag == target.GetTag() })
			}
		}
		var gone []string
		for _, digest := range plan.Manifests {
			manifest, isLive, err := v.anyManifest(r.repository, digest)
			if err != nil {
				return err
			}
			if isLive || manifest != nil && r.forever {
				plan.Spared = append(plan.Spared, Spared{Digest: digest, Reason: "something has come to need it meanwhile", InHistory: !isLive})
			} else {
				gone = append(gone, digest)
			}
		}
		plan.Manifests = gone
		return nil
	})
}
