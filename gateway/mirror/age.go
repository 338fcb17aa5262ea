package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/gateway/upstream/sighting"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// sightedSource is the other registry as the source of a mirror. Its tags stand for their newest images that are old enough.
type sightedSource struct {
	*live.Registry
	runner *runner
}

// sourceOf returns what a copy reads from.
func (r *runner) sourceOf(e *ends) transfer.Registry {
	if r.mirror.GetPushes() {
		return e.source
	}
	return sightedSource{e.source, r}
}

// atSource is one of its repositories, as a sighting.Registry.
type atSource struct {
	source sightedSource
	name   string
	// heads has the source's answers by reference.
	heads map[string]transfer.Head
}

func (a atSource) Resolve(ctx context.Context, reference string) (_ string, err error) {
	a.heads[reference], err = a.source.Registry.Resolve(ctx, a.name, reference)
	if errors.Is(err, transfer.ErrMissing) && !outbound.IsElsewhere(err) {
		err = transfer.Errorf(errors.Join(err, sighting.ErrGone), "%v", err)
	}
	return a.heads[reference].Digest, err
}

func (a atSource) Read(ctx context.Context, digest string) (*proto.Manifest, error) {
	read, err := a.source.Manifest(ctx, a.name, digest)
	if err != nil {
		return nil, err
	}
	read.Digest = digest
	manifest, err := transfer.Parse(read)
	if err == nil {
		manifest.Digest, manifest.Content = digest, read.Content
	}
	return manifest, err
}

func (a atSource) FirstTags(ctx context.Context) ([]string, error) { return a.source.Tags(ctx, a.name) }

func (a atSource) At(seen *proto.Sighting) sighting.Registry {
	return atSource{a.source, seen.GetRemote(), map[string]transfer.Head{}}
}

func (s sightedSource) repository(name string) (sighting.Repository, atSource) {
	r, from := s.runner, atSource{s, name, map[string]transfer.Head{}}
	return sighting.Repository{
		Rule: sighting.RuleOf(r.mirror.GetMinAge(), name), Store: r.Store, From: from,
		Name: r.scope.atTarget(name), Remote: name, Source: sighting.OfMirror(r.mirror), Log: r.log,
	}, from
}

// Resolve implements transfer.Source.
func (s sightedSource) Resolve(ctx context.Context, name, tag string) (transfer.Head, error) {
	repository, from := s.repository(name)
	if transfer.AttachedTo(tag) != "" {
		head, err := s.Registry.Resolve(ctx, name, tag)
		if err == nil {
			err = checkAttached(ctx, repository, head.Digest)
		}
		return head, err
	}
	choice, err := repository.Take(ctx, tag)
	if from.heads[tag].Digest == choice.Digest {
		return from.heads[tag], leftOutIfHeld(err)
	}
	return transfer.Head{Digest: choice.Digest}, leftOutIfHeld(err)
}

// Referrers implements transfer.Source.
func (s sightedSource) Referrers(ctx context.Context, name, subject string) ([]string, error) {
	repository, _ := s.repository(name)
	digests, err := s.Registry.Referrers(ctx, name, subject)
	digests = slices.DeleteFunc(digests, func(digest string) bool {
		refused := checkAttached(ctx, repository, digest)
		if !errors.Is(refused, transfer.ErrExcluded) && !errors.Is(refused, transfer.ErrMissing) {
			err = cmp.Or(err, refused)
		}
		return refused != nil
	})
	return digests, err
}

// checkAttached holds back a young manifest that is attached to an image, unless it is a signature, an attestation or an SBOM.
func checkAttached(ctx context.Context, repository sighting.Repository, digest string) error {
	if !repository.Holds {
		return nil
	}
	if _, err := repository.Store.Manifest(ctx, repository.Name, digest); !metadata.IsAbsent(err) {
		return err
	}
	if err := repository.CheckKnown(digest); err != nil {
		return leftOutIfHeld(err)
	}
	manifest, err := repository.From.Read(ctx, digest)
	if err != nil {
		return err
	}
	return leftOutIfHeld(repository.TakeDigest(ctx, manifest))
}

func leftOutIfHeld(err error) error {
	if _, isHeld := errors.AsType[sighting.HeldError](err); isHeld {
		return transfer.Errorf(transfer.ErrExcluded, "%v", err)
	}
	return err
}

// CurrentImage returns the digest that a mirrored tag has at its source now; empty unless a minimum age holds for it.
func (m *Mirrors) CurrentImage(ctx context.Context, repository, tag string) (string, error) {
	seen, err := m.Store.LocalSightings(ctx, repository)
	for _, mirror := range m.Store.LocalMirrors() {
		r := &runner{Mirrors: m, mirror: mirror, scope: scope{mirror, m.isCached}}
		at := slices.IndexFunc(seen, func(s *proto.Sighting) bool { return s.GetSource() == sighting.OfMirror(mirror) })
		if at >= 0 && !mirror.GetPushes() && r.scope.hasTag(tag) {
			return r.currentImage(ctx, seen[at].GetRemote(), tag)
		}
	}
	return "", err
}

func (r *runner) currentImage(ctx context.Context, name, tag string) (string, error) {
	e, err := r.open(r.mirror)
	if err != nil {
		return "", err
	}
	defer e.other.Close()
	repository, _ := sightedSource{e.source, r}.repository(name)
	return repository.Current(ctx, tag)
}

// noticeWithdrawals looks at what the source has shown before, and what a run has not come across. The next run repeats what fails.
func (r *runner) noticeWithdrawals(ctx context.Context, e *ends) {
	source, pulls := r.sourceOf(e).(sightedSource)
	if !pulls {
		return
	}
	names, err := sighting.RemoteNames(ctx, r.Store, sighting.OfMirror(r.mirror), r.mirror.GetPrefix())
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !r.scope.hasRepository(name) }) {
		if ctx.Err() == nil && !errors.Is(err, transfer.ErrUnavailable) {
			err = cmp.Or(source.review(ctx, name), err)
		}
	}
	if err != nil && ctx.Err() == nil {
		r.log.Info().Err(err).Msg("cannot tell what the source has withdrawn, the next run will try again")
	}
}

func (s sightedSource) review(ctx context.Context, name string) error {
	repository, _ := s.repository(name)
	listed, err := s.Tags(ctx, name)
	if err != nil && !errors.Is(err, transfer.ErrMissing) {
		return err
	}
	vanished, err := repository.Vanished(ctx, listed)
	if err != nil {
		return err
	}
	return repository.Review(ctx, vanished, nil)
}
