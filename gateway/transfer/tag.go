package transfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// copyImage copies an image, has attach copy what is attached to it, and sets its tag. The source's tag is read once, and
// all else by digest, so a tag that moves meanwhile arrives as it was.
func (r *repository) copyImage(ctx context.Context, j job, attach func(context.Context, *node) error) error {
	if j.Tag != "" && !r.tagged.first(j.Tag) {
		return nil
	}
	if j.head.Digest == "" {
		head, err := r.resolve(ctx, j.Reference)
		if err != nil {
			return err
		}
		j.head = head
	}
	digest := j.head.Digest
	if j.Tag == "" {
		image, err := r.store(ctx, digest, 0)
		if err == nil {
			_ = attach(ctx, image) // It is reported, and there is no tag to hold back.
		}
		return err
	}
	if err := reference.CheckTag(j.Tag); err != nil {
		return err
	}
	there, err := r.atTarget(ctx, j.Tag)
	if err != nil {
		return err
	}
	image, err := r.prepare(ctx, digest, there, 0)
	if err != nil {
		return err
	}
	defer r.forget(image)
	if err := attach(ctx, image); err != nil && there.Digest != digest {
		return fmt.Errorf("the tag waits for what is attached to its image: %w", err)
	}
	return r.setTag(ctx, j, image, there)
}

func (r *repository) resolve(ctx context.Context, name string) (Head, error) {
	if isDigest(name) {
		return Head{Digest: name}, nil
	}
	return r.reads.ask(ctx, r.source.Resolve, r.From, name)
}

// pushedAtSource returns the zero time if the source does not tell.
func (r *repository) pushedAtSource(ctx context.Context, j job) time.Time {
	if r.files == nil || isDigest(j.Reference) {
		return j.head.Pushed
	}
	if j.past.Pushed.IsZero() {
		j.past, _ = r.files.Past(ctx, r.From, j.Reference) // Without it, the target goes by the image.
	}
	return j.past.Pushed
}

// atTarget returns what the target has under a tag or digest; the zero value for nothing.
func (r *repository) atTarget(ctx context.Context, name string) (Head, error) {
	if r.fresh {
		return Head{}, nil
	}
	return r.askTarget(ctx, name)
}

func (r *repository) askTarget(ctx context.Context, name string) (Head, error) {
	head, err := r.writes.ask(ctx, r.target.Resolve, r.To, name)
	switch {
	case errors.Is(err, ErrTombstone) && !r.BringsBack:
		return Head{}, Errorf(ErrExcluded, "is left out: %v", err)
	case errors.Is(err, ErrMissing):
		return Head{}, nil
	}
	return head, err
}

func (r *repository) setTag(ctx context.Context, j job, image *node, there Head) error {
	as := Tagging{Tag: j.Tag, Import: r.Import, Aged: r.Import || r.KeepAge}
	if as.Aged {
		as.Pushed = r.pushedAtSource(ctx, j)
	}
	if r.Import && there.Digest == "" {
		as.Earlier = r.copyEarlier(ctx, j.past.Earlier, image.digest)
	}
	j.wait()
	for try := 1; ; try++ {
		wanted, err := r.merged(ctx, j.Tag, image, there)
		switch {
		case err != nil:
			return err
		case there.Digest == wanted.digest && try == 1:
			r.count(func(n *Counts) { n.TagsUnchanged++ })
			return nil
		case there.Digest == wanted.digest: // The answer to the last try was lost.
		default:
			why, whyErr := r.whyKeep(ctx, j, there)
			if whyErr != nil {
				return whyErr
			}
			if why != "" {
				r.note(Kept, j.Reference, "%s as %s; the source has %s", why, there.Digest, image.digest)
				return r.put(ctx, image, Tagging{})
			}
			as.Previous = there.Digest
			err = r.put(ctx, wanted, as)
		}
		if err == nil {
			if r.count(func(n *Counts) { n.Tags++ }); as.Previous != "" {
				r.note(Moved, j.Reference, "from %s to %s", as.Previous, wanted.digest)
			}
			return nil
		}
		if errors.Is(err, ErrOvertaken) {
			r.count(func(n *Counts) { n.TagsUnchanged++ })
			return r.put(ctx, image, Tagging{})
		}
		if !errors.Is(err, ErrChanged) || try == maxTries {
			return fmt.Errorf("set the tag: %w", err)
		}
		if there, err = r.askTarget(ctx, j.Tag); err != nil {
			return err
		}
	}
}

// whyKeep returns why a tag of the target stays as it is; empty if it may move. A list of signatures loses no entry by that.
func (r *repository) whyKeep(ctx context.Context, j job, there Head) (string, error) {
	switch {
	case r.keeps(there):
		return "was pushed here", nil
	case r.WhyKeep == nil || there.Digest == "" || listField(j.Tag) != "":
		return "", nil
	}
	return r.WhyKeep(ctx, Move{From: r.From, To: r.To, Tag: j.Tag, Source: j.head, Target: there})
}

// keeps reports whether a tag of the target stays as it is, since somebody has pushed it there.
func (r *repository) keeps(there Head) bool {
	return there.Digest != "" && r.Import && !r.Overwrite && !there.Imported
}

// copyEarlier copies the images of a tag's history that are to be copied anyway, and returns those that have arrived.
func (r *repository) copyEarlier(ctx context.Context, earlier []string, current string) (arrived []string) {
	for _, digest := range earlier {
		if _, wanted := slices.BinarySearch(r.all, digest); wanted && digest != current {
			_, err := r.store(ctx, digest, 0)
			if r.fail(ctx, digest, err); err == nil {
				arrived = append(arrived, digest)
			}
		}
	}
	return arrived
}
