package harbor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// atOnce bounds the requests for the referrers in one repository that are under way.
const atOnce = 4

// listing is what Harbor has in a repository.
type listing struct {
	// allTags has the names of all tags, and tags lacks those of accessories.
	allTags map[string]bool
	tags    map[string]transfer.Head
	// roots are the digests that no other manifest of the repository leads to.
	roots []string
	// uses has the artifacts and all that is attached. A cluster that gets such a time knows that the manifest is from Harbor.
	uses map[string]transfer.Use
	// parts has the digests that indexes list, with the times of those.
	parts map[string]transfer.Use
	// referrers are by their subject.
	referrers map[string][]string
	// faults says, by digest, why its referrers could not be listed. The other images can be copied, but the listing is incomplete.
	faults map[string]error
	// unsearched says that it may have signatures of images elsewhere, which were not looked for.
	unsearched bool
}

func newListing() *listing {
	return &listing{tags: map[string]transfer.Head{}, uses: map[string]transfer.Use{}, parts: map[string]transfer.Use{}, referrers: map[string][]string{}}
}

func (l *listing) has(digest string) bool { return inside(l.uses)(digest) || inside(l.parts)(digest) }

func (l *listing) digests() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(sortedKeys(l.uses), sortedKeys(l.parts)))))
}

// artifactsOf returns a route. Harbor's router decodes the path once before it finds the name in it.
func artifactsOf(repository string) string {
	project, name, _ := strings.Cut(repository, "/")
	return repositoriesOf(project) + "/" + url.PathEscape(url.PathEscape(name)) + "/artifacts"
}

func (s *Images) listing(ctx context.Context, repository string) (*listing, error) {
	if known, ok := s.listings.Get(repository); ok {
		return known, nil
	}
	l, err := s.listArtifacts(ctx, repository)
	if err != nil {
		return nil, err
	}
	tags, err := s.Tags(ctx, repository)
	if err != nil && !errors.Is(err, transfer.ErrMissing) {
		return nil, err
	}
	for _, tag := range append(tags, sortedKeys(l.tags)...) {
		put(&l.allTags, tag, true)
	}
	if err := s.addReferrers(ctx, repository, l, l.digests()); err != nil {
		return nil, err
	}
	if err := s.addDetached(ctx, repository, l); err != nil {
		return nil, err
	}
	s.listings.Add(repository, l)
	return l, nil
}

// listArtifacts returns as much of a listing as Harbor's own API tells.
func (s *Images) listArtifacts(ctx context.Context, repository string) (*listing, error) {
	if !strings.Contains(repository, "/") {
		return nil, transfer.Errorf(transfer.ErrMissing, "names in Harbor begin with a project")
	}
	artifacts, err := s.client.list[artifact](ctx, artifactsOf(repository)+"?with_tag=true&with_accessory=true&q=base%3D*") // with the parts of indexes
	if outbound.Status(err) == http.StatusNotFound {
		return nil, transfer.Errorf(transfer.ErrMissing, "%v", err)
	}
	l := newListing()
	for _, a := range artifacts {
		for _, part := range a.References {
			l.parts[part.Digest] = transfer.Use{Pushed: latest(a.Pushed)}
		}
	}
	for _, a := range artifacts {
		l.add(a)
	}
	return l, err
}

// add takes an artifact's times as Harbor's retention does: the latest of its own and those of its tags.
func (l *listing) add(a artifact) {
	use := transfer.Use{Pushed: latest(a.Pushed), Pulled: latest(a.Pulled)}
	for _, tag := range a.Tags {
		use = transfer.Use{Pushed: latest(use.Pushed, tag.Pushed), Pulled: latest(use.Pulled, tag.Pulled)}
		l.tags[tag.Name] = transfer.Head{Digest: a.Digest, MediaType: a.MediaType, Pushed: latest(a.Pushed, tag.Pushed)}
	}
	if len(a.Tags) > 0 || !inside(l.parts)(a.Digest) {
		l.roots = append(l.roots, a.Digest)
		l.uses[a.Digest] = use
	}
	for _, accessory := range a.Accessories {
		l.referrers[a.Digest] = append(l.referrers[a.Digest], accessory.Digest)
	}
}

// latest returns the zero time for never, which Harbor writes as a day in the year 1 or in 1970.
func latest(times ...time.Time) time.Time {
	if last := slices.MaxFunc(times, time.Time.Compare); last.Unix() > 0 {
		return last
	}
	return time.Time{}
}

// addReferrers adds what refers to some digests, and to that in turn.
func (s *Images) addReferrers(ctx context.Context, repository string, l *listing, subjects []string) error {
	for len(subjects) > 0 {
		found := make([][]string, len(subjects))
		faults := make([]error, len(subjects))
		group, going := errgroup.WithContext(ctx)
		group.SetLimit(atOnce)
		for i, subject := range subjects {
			group.Go(func() error {
				found[i], faults[i] = s.Source.Referrers(going, repository, subject)
				if l.has(subject) && outbound.Status(faults[i]) != 0 { // The copy of that image asks again.
					return nil
				}
				return faults[i]
			})
		}
		if err := group.Wait(); err != nil {
			return fmt.Errorf("list what is attached to its images: %w", err)
		}
		var next []string
		for i, subject := range subjects {
			if faults[i] != nil {
				put(&l.faults, subject, faults[i])
			}
			next = append(next, l.attach(subject, found[i])...)
		}
		subjects = next
	}
	return nil
}

// attach adds the referrers of a digest, and returns those that are new. They count as pushed with their subject.
func (l *listing) attach(subject string, referrers []string) (added []string) {
	referrers = slices.Compact(slices.Sorted(slices.Values(append(referrers, l.referrers[subject]...))))
	pushed := latest(l.uses[subject].Pushed, l.parts[subject].Pushed)
	if l.has(subject) {
		l.referrers[subject] = referrers
	} else {
		l.roots = append(l.roots, referrers...)
		pushed = time.Now()
	}
	for _, digest := range referrers {
		if !l.has(digest) {
			l.uses[digest] = transfer.Use{Pushed: pushed}
			added = append(added, digest)
		}
	}
	return added
}
