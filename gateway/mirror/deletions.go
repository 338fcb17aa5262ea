package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/proto"
)

// A run deletes at most one in maxLoss of the tags unless somebody confirms it.
const maxLoss = 10

// gone is what a target has and its source does not.
type gone struct {
	// tags are like team/app:v1, by the source's names and in order.
	tags []string
	// of counts all tags at the target that the mirror names.
	of int
}

// findGone compares the tags of both ends. It asks the source for each repository, since a catalog also lacks what the login may
// not see. Any answer but a list or "not found" is an error, so that a doubt deletes nothing.
func (s scope) findGone(ctx context.Context, source, target transfer.Source) (g gone, err error) {
	names, err := s.deletesIn(ctx, source, target)
	if err != nil {
		return gone{}, fmt.Errorf("nothing was deleted: %w", err)
	}
	for _, name := range names {
		has, err := s.tags(ctx, target, s.atTarget(name))
		if err == nil {
			has, err = withoutAttached(ctx, target, s.atTarget(name), has)
		}
		if err != nil {
			return gone{}, fmt.Errorf("nothing was deleted: list the tags of %s at the target: %w", s.atTarget(name), err)
		}
		if len(has) == 0 {
			continue
		}
		wanted, err := s.tags(ctx, source, name)
		if err != nil {
			return gone{}, fmt.Errorf("nothing was deleted: list the tags of %s at the source: %w", name, err)
		}
		g.of += len(has)
		for _, tag := range has {
			if _, found := slices.BinarySearch(wanted, tag); !found {
				g.tags = append(g.tags, name+":"+tag)
			}
		}
	}
	return g, nil
}

// deletesIn returns the repositories whose copies may lose tags. A stripped name does not tell where it is from, so a mirror that
// strips goes by the source's names, and leaves alone whatever else is below its prefix.
func (s scope) deletesIn(ctx context.Context, source, target transfer.Source) ([]string, error) {
	if s.mirror.GetStrip() == 0 {
		names, err := s.repositories(ctx, target, s.mirror.GetPrefix())
		if err != nil {
			return nil, fmt.Errorf("list the target's repositories: %w", err)
		}
		return names, nil
	}
	names, err := s.repositories(ctx, source, "")
	if err != nil {
		return nil, fmt.Errorf("list the source's repositories: %w", err)
	}
	placed, _ := s.place(names) // The copy reports the faults.
	return placed, nil
}

// tags returns those of a repository that the mirror names, in order.
func (s scope) tags(ctx context.Context, at transfer.Source, repository string) ([]string, error) {
	tags, err := at.Tags(ctx, repository)
	if errors.Is(err, transfer.ErrMissing) {
		return nil, nil
	}
	slices.Sort(tags)
	return slices.DeleteFunc(tags, func(tag string) bool { return !s.hasTag(tag) }), err
}

// withoutAttached leaves out signatures and the like, which a mirror never deletes: the target may have added its own.
func withoutAttached(ctx context.Context, at transfer.Source, repository string, tags []string) (own []string, err error) {
	for _, tag := range tags {
		subject := transfer.AttachedTo(tag)
		if subject != "" {
			head, err := at.Resolve(ctx, repository, tag)
			if err == nil {
				subject, err = transfer.SubjectOf(ctx, at, repository, tag, head)
			}
			if err != nil && !errors.Is(err, transfer.ErrMissing) {
				return nil, err
			}
		}
		if subject == "" {
			own = append(own, tag)
		}
	}
	return own, nil
}

// hold returns nil if the tags may go without a confirmation.
func (g gone) hold() *proto.MirrorHold {
	if len(g.tags)*maxLoss <= g.of {
		return nil
	}
	return &proto.MirrorHold{
		Id: holdID(g.tags...), Tags: first(g.tags),
		Reason: fmt.Sprintf("the source lacks %d of the target's %d tags, which is more than a tenth, so none is deleted", len(g.tags), g.of),
	}
}

// deleteGone deletes tags at the target. Their images stay, for its own rules to drop.
func (r *runner) deleteGone(ctx context.Context, e *ends, tags []string) error {
	if len(tags) == 0 {
		return nil
	}
	if err := r.Store.AwaitVerified(ctx); err != nil { // A tag may only have vanished from this node's state.
		return fmt.Errorf("nothing was deleted: %w", err)
	}
	switch cluster, _, err := e.feed.now(ctx); {
	case err != nil:
		return err
	case cluster != r.reached().GetSource():
		return errors.New("nothing was deleted: the source became another cluster during the run")
	}
	for _, name := range tags {
		switch err := r.deleteTag(ctx, e, name); {
		case err == nil:
		case ctx.Err() != nil, errors.Is(err, transfer.ErrUnavailable):
			return fmt.Errorf("delete %s: %w", r.scope.atTarget(name), err)
		default:
			r.update(func(p *proto.MirrorProgress) {
				p.Running.Faults++
				p.Running.Findings = first(slices.Insert(p.Running.Findings, 0, clip(fmt.Sprintf("delete %s: %v", r.scope.atTarget(name), err))))
			})
		}
	}
	return nil
}

// isRunning reports whether a site runs a tag, which is named as at the source. In doubt it does.
func (r *runner) isRunning(name string) bool {
	repository, tag, _ := strings.Cut(name, ":")
	if !r.mirror.GetPushes() {
		repository = r.scope.atTarget(repository)
	}
	held, err := r.Store.LocalHoldsTag(repository, tag)
	return held || err != nil
}

// deleteTag asks the source once more: the tag may be back, or its list may have been incomplete.
func (r *runner) deleteTag(ctx context.Context, e *ends, name string) error {
	repository, tag, _ := strings.Cut(name, ":")
	head, err := e.target.Resolve(ctx, r.scope.atTarget(repository), tag)
	if errors.Is(err, transfer.ErrMissing) || r.isRunning(name) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := e.source.Resolve(ctx, repository, tag); !errors.Is(err, transfer.ErrMissing) {
		return err
	}
	if err := e.target.DeleteTag(ctx, r.scope.atTarget(repository), tag, head.Digest); err != nil {
		return err
	}
	r.update(func(p *proto.MirrorProgress) {
		p.Running.Deleted++
		p.Deleted++
	})
	return nil
}
