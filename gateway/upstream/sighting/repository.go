package sighting

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxTries bounds the attempts of a look that others overtake.
	maxTries = 3
	// maxListedEvidence bounds the entries of an index of referrers that is exempt.
	maxListedEvidence = 32
)

// ErrGone marks the error of a source that says that it lacks a tag or digest. Any other error means that it is away.
var ErrGone = errors.New("the source lacks it")

// Registry is one repository of another registry.
type Registry interface {
	// Resolve returns the digest of a tag or digest.
	Resolve(ctx context.Context, reference string) (string, error)
	// Read returns a manifest with its content, which has been checked against the digest.
	Read(ctx context.Context, digest string) (*proto.Manifest, error)
	// FirstTags returns at least the first page of its list of tags.
	FirstTags(ctx context.Context) ([]string, error)
	// At returns the repository of a record, at the same registry.
	At(seen *proto.Sighting) Registry
}

// Repository is one of this cluster that is filled from another registry.
type Repository struct {
	Rule
	Store *metadata.Store
	From  Registry
	// Name is its name here, and Remote that at the Source.
	Name, Remote, Source string
	Log                  zerolog.Logger
}

// Choice is the image that a tag stands for.
type Choice struct {
	Digest string
	// Wait is the time until a newer image of the tag is old enough; 0 if none waits.
	Wait time.Duration
}

// Take asks the source for a tag, and returns the image to serve under it. Errors: HeldError, with the choice's Wait, and the source's.
func (r Repository) Take(ctx context.Context, tag string) (choice Choice, _ error) {
	err := r.look(ctx, func(l *look) (err error) {
		if choice, err = l.choose(ctx, tag); err == nil {
			l.record(choice.Digest).Served = true
			delete(l.record(tag).MovedUnixMs, choice.Digest)
		}
		return err
	})
	return choice, err
}

// CheckKnown refuses a digest that is held back by the records, which spares the source a request.
func (r Repository) CheckKnown(digest string) error {
	l := r.newLook()
	if image := l.record(digest); image.GetRevision() > 0 && !l.isRipe(image) {
		return r.refuse(image, l.now)
	}
	return l.damage
}

// TakeDigest decides on a manifest that the source has just sent, and that no index here lists. Errors: HeldError, and the source's.
func (r Repository) TakeDigest(ctx context.Context, manifest *proto.Manifest) error {
	if gate.IsEvidence(manifest.GetContent()) { // It gets no record, so no tag can be moved to it at once.
		return nil
	}
	return r.look(ctx, func(l *look) error {
		image := l.sight(ctx, manifest.GetDigest())
		if r.Holds && !image.GetServed() && l.isRipe(image) {
			for _, tag := range image.GetTags() { // It may have been deleted or moved back since the last look.
				if _, err := l.follow(ctx, tag); err != nil && len(l.record(tag).GetDigests()) > 0 {
					return err
				}
			}
		}
		if l.isRipe(image) {
			image.Served = true
		} else if image.GetRevision() == 0 && r.listsEvidence(ctx, manifest) {
			image.SeenUnixMs = 0
		} else {
			return r.refuse(image, l.now)
		}
		return nil
	})
}

// listsEvidence reports whether a manifest is an index of signatures, attestations and SBOMs.
func (r Repository) listsEvidence(ctx context.Context, index *proto.Manifest) bool {
	isOther := func(listed *proto.Descriptor) bool {
		part, err := r.From.Read(ctx, listed.GetDigest())
		return err != nil || !gate.IsEvidence(part.GetContent())
	}
	parts := index.GetManifests()
	return len(parts) > 0 && len(parts) <= maxListedEvidence && !slices.ContainsFunc(parts, isOther)
}

// Offers reports whether a tag of the source has an image that is not held back, by the records.
func (r Repository) Offers(tag string) bool {
	if !r.Holds || attachment.NamedAfter(tag) != "" {
		return true
	}
	l := r.newLook()
	isRipe := func(digest string) bool {
		return l.isRipe(l.underTag(tag, digest)) && l.rulings.Ban(r.Name, digest, l.now) == nil
	}
	return slices.ContainsFunc(l.record(tag).GetDigests(), isRipe) || l.rulings.Releases(&proto.Sighting{Repository: r.Name}, l.now)
}

// Current returns the digest that the source has for a tag now. It is empty if there is none, or if nothing is held back here.
func (r Repository) Current(ctx context.Context, tag string) (string, error) {
	if !r.Holds {
		return "", nil
	}
	digest, err := r.From.Resolve(ctx, tag)
	if errors.Is(err, ErrGone) {
		return "", nil
	}
	return digest, err
}

// NoteAsked has a repository watched that is not here yet, so that the ages of its tags run.
func (r Repository) NoteAsked(ctx context.Context) error {
	return r.look(ctx, func(l *look) error {
		if asked := l.record(metadata.WholeRepository); l.now.Sub(time.UnixMilli(asked.GetSeenUnixMs())) > soon/2 {
			asked.SeenUnixMs = l.now.UnixMilli()
		}
		return nil
	})
}

// look has decide work on the records, and stores what it has changed. If that fails, the decision stands: what is not on record is young.
func (r Repository) look(ctx context.Context, decide func(*look) error) error {
	for try := 1; ; try++ {
		ctx := metadata.WithBarrier(ctx)
		if err := r.Store.CatchUpForContent(ctx); err != nil {
			return err
		}
		l := r.newLook()
		decided := decide(l)
		changes := l.changes()
		if l.damage != nil || len(changes) == 0 || !r.Store.IsPrimary() {
			return cmp.Or(l.damage, decided)
		}
		err := r.Store.NoteSightings(metadata.WithAccount(ctx, r.Source), &proto.NoteSightings{Put: changes})
		if errors.Is(err, metadata.ErrChanged) && try < maxTries {
			continue
		}
		if err != nil && ctx.Err() == nil {
			r.Log.Info().Err(err).Str("repository", r.Name).Msg("what the source has shown is recorded at the next look")
		}
		return decided
	}
}
