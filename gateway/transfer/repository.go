package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// repository is the copy of one Selection. Its memory grows with the repository's tags and digests, and goes with it.
type repository struct {
	*copier
	Selection
	// attachedTags has the source's tags like sha256-HEX.sig, by the digest that they are named after; nil if tags were not listed.
	attachedTags map[string][]string
	// all has the sorted digests of all manifests, if a whole repository is copied from files.
	all []string
	// uses has what a UseSource knows, by digest.
	uses map[string]Use
	// fresh says that the target lacked the whole repository, which spares asking for its tags and blobs.
	fresh bool

	blobs, roots  once[struct{}]
	nodes         once[*node]
	manifestLocks locks
	// visited has the digests whose attachments are copied, tagged the target's tags that are, and told the findings.
	visited, tagged, told claims
	// excluded has, as keys, the digests that indexes list for platforms which are not copied.
	excluded sync.Map
}

// job is an image to copy.
type job struct {
	Image
	past Past
	// head is what the reference resolves to at the source, once that is known.
	head Head
	// after, if set, is closed when it is this tag's turn.
	after <-chan struct{}
}

func (r *repository) copy(ctx context.Context) {
	jobs, err := r.plan(ctx)
	if err != nil {
		r.fail(ctx, "", err)
		return
	}
	if target, ok := r.target.(Source); ok && r.Import && len(r.Images) == 0 { // Other registries say the same of one that has only blobs.
		_, err := target.Tags(ctx, r.To)
		r.fresh = errors.Is(err, ErrMissing)
	}
	// Tags like sha256-HEX.sig come with their image. Only those without one are left for the second round.
	r.run(ctx, slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return AttachedTo(j.Tag) != "" }))
	r.run(ctx, slices.DeleteFunc(jobs, func(j job) bool { return AttachedTo(j.Tag) == "" || r.excludesTag(ctx, j) }))
	untagged := r.withoutExcluded(ctx, slices.DeleteFunc(r.all, r.nodes.has))
	r.imagePlaces.each(ctx, len(untagged), func(i int) {
		image, err := r.store(ctx, untagged[i], 0)
		if r.fail(ctx, untagged[i], err); err == nil && r.uses != nil { // Such a source lists only images, not what is attached to them.
			_ = r.attachToRoot(ctx, image) // It is reported, and there is no tag to hold back.
		}
	})
	r.renewUses(ctx)
}

// run copies images side by side, but sets their tags in the order in which they were pushed, which is all that a target may go by.
func (r *repository) run(ctx context.Context, jobs []job) {
	slices.SortStableFunc(jobs, func(a, b job) int { return a.past.Pushed.Compare(b.past.Pushed) })
	done := make([]chan struct{}, len(jobs))
	for i := range jobs {
		if done[i] = make(chan struct{}); i > 0 && !jobs[i].past.Pushed.IsZero() {
			jobs[i].after = done[i-1]
		}
	}
	r.imagePlaces.each(ctx, len(jobs), func(i int) {
		defer close(done[i])
		err := r.copyImage(ctx, jobs[i], r.attachToRoot)
		if r.SkipBanned && errors.Is(err, ErrBanned) && !slices.Contains(r.Images, jobs[i].Image) {
			err = Errorf(ErrExcluded, "is left out: %v", err)
		}
		r.fail(ctx, jobs[i].Reference, err)
		jobs[i].wait()
	})
}

func (j job) wait() {
	if j.after != nil {
		<-j.after
	}
}

// plan lists what to copy.
func (r *repository) plan(ctx context.Context) (jobs []job, err error) {
	if !reference.ValidRepository(r.To) {
		return nil, fmt.Errorf("%q: %w", r.To, reference.CheckRepository(r.To))
	}
	if err := r.checkPrivacy(ctx); err != nil {
		return nil, err
	}
	if err := r.readUses(ctx); err != nil && !errors.Is(err, ErrMissing) {
		return nil, fmt.Errorf("list images: %w", err)
	}
	for _, image := range r.Images {
		jobs = append(jobs, job{Image: image})
	}
	if _, ok := r.source.(Registry); ok && len(jobs) > 0 && r.Tags == nil {
		return jobs, nil
	}
	var tags []string
	err = r.reads.do(ctx, func() (err error) {
		tags, err = r.source.Tags(ctx, r.From)
		return err
	})
	if err != nil && !errors.Is(err, ErrMissing) {
		return nil, fmt.Errorf("list tags: %w", err)
	}
	whole := len(r.Images) == 0 && r.Tags == nil
	if whole && r.files != nil {
		if r.all, err = r.files.Manifests(ctx, r.From); err != nil && !errors.Is(err, ErrMissing) {
			return nil, fmt.Errorf("list manifests: %w", err)
		}
		r.all = slices.Compact(slices.Sorted(slices.Values(r.all)))
	}
	r.attachedTags = map[string][]string{}
	for _, tag := range tags {
		if subject := AttachedTo(tag); subject != "" {
			r.attachedTags[subject] = append(r.attachedTags[subject], tag)
		}
		if whole || r.Tags != nil && r.Tags(tag) {
			jobs = append(jobs, job{Image: Image{tag, tag}, past: r.pastOf(ctx, tag)})
		}
	}
	if r.Named && len(jobs)+len(r.all) == 0 {
		return nil, Errorf(ErrMissing, "the source has no such repository, or lists no tags in it: check the name, or name a tag")
	}
	return jobs, nil
}

func (r *repository) pastOf(ctx context.Context, tag string) (past Past) {
	if r.files == nil {
		return past
	}
	past, err := r.files.Past(ctx, r.From, tag)
	if err != nil {
		r.fail(ctx, tag, fmt.Errorf("read its history: %w", err))
	}
	return past
}

// fail reports what has kept a tag or digest, or the whole repository, from being copied, if anything has.
func (r *repository) fail(ctx context.Context, reference string, err error) {
	if err != nil && ctx.Err() == nil {
		r.note(kindOf(err), reference, "%v", err)
	}
}

func (r *repository) note(kind Kind, reference, format string, args ...any) {
	name := r.From
	if isDigest(reference) {
		name += "@" + reference
	} else if reference != "" {
		name += ":" + reference
	}
	if r.told.first(string(kind) + " " + name) {
		r.add(Finding{kind, name, fmt.Sprintf(format, args...)})
	}
}

func isDigest(text string) bool {
	_, _, ok := reference.SplitDigest(text)
	return ok
}
