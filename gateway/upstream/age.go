package upstream

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/gateway/upstream/sighting"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// A minimum age acts before a manifest is fetched, so the cache has only what is old enough, and serves that without a check.

// atUpstream is a cached repository at its upstream, as a sighting.Registry.
type atUpstream struct {
	question
	// observe gets the outcome of each request, and returns the error for it.
	observe func(kind string, err error) error
}

func (a atUpstream) Resolve(ctx context.Context, name string) (string, error) {
	if err := a.checkLimit(); err != nil {
		return "", err
	}
	found, err := a.remote(a.repository).Resolve(ctx, name)
	isGone := outbound.Status(err) == http.StatusNotFound && !outbound.IsElsewhere(err) || a.isDeletedAtHub(err)
	if err = a.observe("check", err); isGone {
		err = errors.Join(err, sighting.ErrGone)
	}
	return found.Digest.String(), err
}

// isDeletedAtHub reports whether Docker Hub has denied a repository, as it does one that was deleted.
func (s *source) isDeletedAtHub(err error) bool {
	isDenied := outbound.Status(err) == http.StatusUnauthorized && judge(err) == "denied" || errors.Is(err, outbound.ErrNotPublic)
	return hostOf(s.Upstream) == hubHost && isDenied
}

func (a atUpstream) Read(ctx context.Context, digest string) (*proto.Manifest, error) {
	if err := a.checkLimit(); err != nil {
		return nil, err
	}
	a.reference = digest
	manifest, err := getManifest(ctx, a.question)
	return manifest, a.observe("manifest", err)
}

func (a atUpstream) FirstTags(ctx context.Context) (tags []string, _ error) {
	enough := errors.New("one page is enough")
	err := a.remote(a.repository).Tags(ctx, "", func(page []string) error {
		tags = page
		return enough
	})
	if errors.Is(err, enough) {
		err = nil
	}
	return tags, a.observe("list", err)
}

func (a atUpstream) At(seen *proto.Sighting) sighting.Registry {
	a.repository = seen.GetRepository()
	return a
}

// sighted returns the repository of a client's question. served says that the upstream has sent its tag before.
func (u *Upstreams) sighted(q question, served bool) sighting.Repository {
	observe := func(kind string, err error) error {
		if served {
			q.noteRefusal(err)
		}
		if served && q.isLoginRefused(err) {
			err = errors.Join(err, errLoginEnded)
		}
		return u.observe(q.source, kind, err)
	}
	remote := q.remoteName(q.repository)
	return sighting.Repository{
		Rule: sighting.RuleOf(q.GetMinAge(), remote), Store: u.Store, From: atUpstream{q, observe},
		Name: q.repository, Remote: remote, Source: sighting.OfUpstream(q.Upstream), Log: u.Log,
	}
}

// chooseImage returns the image that a tag is to point at. One that is named after a digest, as a signature's is, is judged by its own digest.
func (u *Upstreams) chooseImage(ctx context.Context, q question, served bool) (choice sighting.Choice, err error) {
	repository := u.sighted(q, served)
	if attachment.NamedAfter(q.reference) != "" {
		choice.Digest, err = repository.From.Resolve(ctx, q.reference)
		return choice, err
	}
	choice, err = repository.Take(ctx, q.reference)
	return choice, u.held(err)
}

// CurrentImage returns the digest that a tag has at its upstream now; empty unless a minimum age holds for it.
func (u *Upstreams) CurrentImage(ctx context.Context, repository, tag string) (string, error) {
	if from, err := u.sourceOf(repository); err == nil {
		return u.sighted(question{source: from, repository: repository}, false).Current(ctx, tag)
	}
	return "", nil
}

// readRipe returns a manifest by its digest, unless it is held back. The parts of an index have that index's age.
func (u *Upstreams) readRipe(ctx context.Context, q question) (*proto.Manifest, error) {
	repository := u.sighted(q, false)
	indexes, _, _ := u.Store.IndexesOf(ctx, q.repository, q.reference, "", 1) // In doubt it has an age of its own.
	if len(indexes) > 0 || u.memory.parts.Contains(blobName{q.repository, q.reference}) {
		return repository.From.Read(ctx, q.reference)
	}
	if err := repository.CheckKnown(q.reference); err != nil {
		return nil, u.held(err)
	}
	manifest, err := repository.From.Read(ctx, q.reference)
	if err != nil {
		return nil, err
	}
	return manifest, u.held(repository.TakeDigest(ctx, manifest))
}

// held turns the refusal of an image into a failure, which other nodes can pass on.
func (u *Upstreams) held(err error) error {
	if _, isHeld := errors.AsType[sighting.HeldError](err); !isHeld {
		return err
	}
	sentence := err.Error()
	if !u.Store.IsPrimary() {
		sentence += "; its age begins once the primary has seen it"
	}
	return failure{&proto.UpstreamFailure{Status: http.StatusForbidden, Message: sentence, Held: true}}
}

// underException makes a question a new one after each exception, so that no remembered answer keeps an image back.
func (u *Upstreams) underException(q question) question {
	if q.GetMinAge().GetMs() > 0 {
		q.exception = u.Store.LocalRulings().LastException()
	}
	return q
}

// pullable returns the tags that pulls would get: those of the upstream that are not held back, and those that only the cache has.
func (u *Upstreams) pullable(ctx context.Context, name string, listed []string) ([]string, error) {
	from, sourceErr := u.sourceOf(name)
	cached, err := u.cachedTags(ctx, name)
	if err := cmp.Or(sourceErr, err); err != nil {
		return nil, err
	}
	repository := u.sighted(question{source: from, repository: name}, false)
	if repository.MinAge > 0 && len(cached) == 0 {
		err = repository.NoteAsked(ctx)
	}
	slices.Sort(listed)
	listed = slices.DeleteFunc(listed, func(tag string) bool { return !repository.Offers(tag) })
	cached = slices.DeleteFunc(cached, func(tag string) bool {
		if _, found := slices.BinarySearch(listed, tag); found {
			return true
		}
		record, err := u.Store.TagRecord(ctx, name, tag)
		return err == nil && u.Store.LocalRulings().Ban(name, record.GetDigest(), time.Now()) != nil
	})
	return append(listed, cached...), err
}

// cachedTags returns all tags that the cache has of a repository, in byte order.
func (u *Upstreams) cachedTags(ctx context.Context, repository string) (tags []string, _ error) {
	for after := ""; ; after = tags[len(tags)-1] {
		page, more, err := u.Store.Tags(ctx, repository, after, math.MaxInt32)
		if metadata.IsAbsent(err) {
			return nil, nil
		}
		if tags = append(tags, page...); err != nil || !more {
			return tags, err
		}
	}
}
