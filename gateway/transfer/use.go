package transfer

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrNoUse says that a target does not record how images were used at their source.
var ErrNoUse = errors.New("this registry does not record push and pull times")

// Use is when an image was last pushed and pulled, under any name. A zero time means never.
type Use struct{ Pushed, Pulled time.Time }

// UseSource is a source that knows how its images were used.
type UseSource interface {
	// Uses returns that by digest. The caller does not change the map.
	Uses(ctx context.Context, repository string) (map[string]Use, error)
}

// UseTarget is a target that records Tagging.Use.
type UseTarget interface {
	// Use returns what it has recorded. Errors: ErrMissing, ErrNoUse.
	Use(ctx context.Context, repository, digest string) (Use, error)
}

// isNewer reports whether the source knows of a push or a pull that a target lacks. A target without the first push has had the
// image before, and keeps its own time.
func (u Use) isNewer(there Use) bool {
	return u.Pulled.UnixMilli() > there.Pulled.UnixMilli() || !there.Pushed.IsZero() && u.Pushed.UnixMilli() > there.Pushed.UnixMilli()
}

func (r *repository) readUses(ctx context.Context) error {
	source, ok := r.source.(UseSource)
	if !ok {
		return nil
	}
	return r.reads.do(ctx, func() (err error) {
		r.uses, err = source.Uses(ctx, r.From)
		return err
	})
}

// renewUses tells the target of the pulls since an earlier copy. Without them its retention would take images that are in use.
func (r *repository) renewUses(ctx context.Context) {
	target, ok := r.target.(UseTarget)
	if !ok || r.DryRun {
		return
	}
	var digests []string
	for digest := range r.uses {
		if r.nodes.has(digest) {
			digests = append(digests, digest)
		}
	}
	r.imagePlaces.each(ctx, len(digests), func(i int) {
		switch err := r.renewUse(ctx, target, digests[i]); {
		case errors.Is(err, ErrNoUse):
			r.fail(ctx, "", err)
		case err != nil && !errors.Is(err, ErrMissing): // What has not arrived is reported already.
			r.fail(ctx, digests[i], fmt.Errorf("record its last pull: %w", err))
		}
	})
}

func (r *repository) renewUse(ctx context.Context, target UseTarget, digest string) error {
	there, err := r.writes.ask(ctx, target.Use, r.To, digest)
	if err != nil || !r.uses[digest].isNewer(there) {
		return err
	}
	n := &node{digest: digest, stored: true}
	if _, err := r.read(ctx, n); err != nil {
		return err
	}
	return r.writes.do(ctx, func() error { return r.target.PutManifest(ctx, r.To, n.manifest, Tagging{Use: r.uses[digest]}) })
}

// isFromSource reports whether a tag's manifest is as an earlier copy from a UseSource has brought it. A list of signatures is then
// replaced instead of merged, since the source may have withdrawn one. A merged list has no push time of the source.
func (r *repository) isFromSource(ctx context.Context, there Head) (bool, error) {
	target, ok := r.target.(UseTarget)
	if !ok || r.uses == nil || !there.Imported {
		return false, nil
	}
	use, err := r.writes.ask(ctx, target.Use, r.To, there.Digest)
	return !use.Pushed.IsZero(), err
}
