package harbor

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
)

// maxListings bounds the repositories whose lists are remembered. An import works on at most half as many at a time.
const maxListings = 128

// Images is Harbor as a source of images. The bytes come by the registry protocol. The API adds what that does not tell: untagged
// images, accessories such as signatures, and times.
type Images struct {
	transfer.Source
	client   *Client
	tell     func(note string)
	listings *lru.Cache[string, *listing]
	// projects is nil until IsPrivate has read them.
	projects []project
}

var (
	_ transfer.Files     = (*Images)(nil)
	_ transfer.UseSource = (*Images)(nil)
)

// listing is what the API says of a repository.
type listing struct {
	tags map[string]transfer.Head
	// uses and accessories are by digest.
	uses        map[string]transfer.Use
	accessories map[string][]string
}

// Images checks the login, and returns the source. tell gets a sentence for each thing that is left out.
func (c *Client) Images(ctx context.Context, tell func(note string)) (*Images, error) {
	// Lists show what is public to a wrong password. This route refuses it, and unlike /users/current it takes robots and CLI secrets.
	switch _, err := c.fetch(ctx, "/v2/", new(any)); outbound.Status(err) {
	case http.StatusUnauthorized:
		return nil, c.wrongLogin()
	case 0: // Its body does not matter, and the lists report a Harbor that is gone.
	default:
		return nil, fmt.Errorf("%s: check the login: %s", c.base.Host, outbound.Explain(err))
	}
	if !c.isAdmin(ctx) {
		tell(c.user + " is not known to be a system administrator of Harbor: only the projects that this login sees are imported")
	}
	source, err := live.New(c.base.String(), c)
	listings, _ := lru.New[string, *listing](maxListings) // fails only without a size
	return &Images{Source: source, client: c, tell: tell, listings: listings}, err
}

func (c *Client) isAdmin(ctx context.Context) bool {
	var me user
	_, err := c.get(ctx, "/users/current", &me)
	return err == nil && (me.Admin || me.AdminByProvider)
}

func (c *Client) wrongLogin() error {
	advice := "check --user and --password-file"
	if c.info.AuthMode == byIssuer {
		advice += "; a CLI secret reads images but no settings, so use the local user admin"
	}
	return fmt.Errorf("%s refuses the login of %s: %s", c.base.Host, c.user, advice)
}

// IsPrivate reports whether a repository is in a project that is not public.
func (s *Images) IsPrivate(ctx context.Context, repository string) (_ bool, err error) {
	if s.projects == nil {
		s.projects, err = list[project](ctx, s.client, "/projects")
	}
	name, _, _ := strings.Cut(repository, "/")
	return slices.ContainsFunc(s.projects, func(p project) bool { return p.Name == name && !p.isPublic() }), err
}

// Repositories returns those of all projects but the proxy caches.
func (s *Images) Repositories(ctx context.Context) (names []string, _ error) {
	projects, err := list[project](ctx, s.client, "/projects")
	if err != nil {
		return nil, err
	}
	for _, p := range projects {
		if p.Registry != 0 {
			s.tell(fmt.Sprintf("project %s is a proxy cache, and is left out: its upstream fetches the images again", p.Name))
			continue
		}
		repositories, err := list[named](ctx, s.client, repositoriesOf(p.Name))
		if err != nil {
			return nil, err
		}
		for _, r := range repositories {
			names = append(names, r.Name)
		}
	}
	return names, nil
}

func repositoriesOf(project string) string {
	return "/projects/" + url.PathEscape(project) + "/repositories"
}

func (s *Images) listing(ctx context.Context, repository string) (*listing, error) {
	if known, ok := s.listings.Get(repository); ok {
		return known, nil
	}
	project, name, found := strings.Cut(repository, "/")
	if !found {
		return nil, transfer.Errorf(transfer.ErrMissing, "names in Harbor begin with a project")
	}
	// Harbor's router decodes the path once before it finds the name in it.
	route := repositoriesOf(project) + "/" + url.PathEscape(url.PathEscape(name)) + "/artifacts?with_tag=true&with_accessory=true"
	artifacts, err := list[artifact](ctx, s.client, route)
	if outbound.Status(err) == http.StatusNotFound {
		return nil, transfer.Errorf(transfer.ErrMissing, "%v", err)
	}
	if err != nil {
		return nil, err
	}
	l := &listing{map[string]transfer.Head{}, map[string]transfer.Use{}, map[string][]string{}}
	for _, a := range artifacts {
		l.add(a)
	}
	s.listings.Add(repository, l)
	return l, nil
}

// add takes an artifact's times as Harbor's retention does: the latest of its own and those of its tags.
func (l *listing) add(a artifact) {
	use := transfer.Use{Pushed: latest(a.Pushed), Pulled: latest(a.Pulled)}
	for _, tag := range a.Tags {
		use = transfer.Use{Pushed: latest(use.Pushed, tag.Pushed), Pulled: latest(use.Pulled, tag.Pulled)}
		l.tags[tag.Name] = transfer.Head{Digest: a.Digest, MediaType: a.MediaType, Pushed: latest(a.Pushed, tag.Pushed)}
	}
	l.uses[a.Digest] = use
	for _, accessory := range a.Accessories {
		l.accessories[a.Digest] = append(l.accessories[a.Digest], accessory.Digest)
	}
}

// latest returns the zero time for never, which Harbor writes as a day in the year 1 or in 1970.
func latest(times ...time.Time) time.Time {
	if last := slices.MaxFunc(times, time.Time.Compare); last.Unix() > 0 {
		return last
	}
	return time.Time{}
}

// Uses returns the times of a repository's artifacts.
func (s *Images) Uses(ctx context.Context, repository string) (map[string]transfer.Use, error) {
	l, err := s.listing(ctx, repository)
	if err != nil {
		return nil, err
	}
	return l.uses, nil
}

// Manifests returns the artifacts. Their parts and accessories come with them.
func (s *Images) Manifests(ctx context.Context, repository string) ([]string, error) {
	uses, err := s.Uses(ctx, repository)
	return slices.Collect(maps.Keys(uses)), err
}

// Past returns when a tag was pushed. Harbor keeps no history.
func (s *Images) Past(ctx context.Context, repository, tag string) (transfer.Past, error) {
	l, err := s.listing(ctx, repository)
	if err != nil {
		return transfer.Past{}, err
	}
	return transfer.Past{Pushed: l.tags[tag].Pushed}, nil
}

// Resolve goes by the list, so that a tag and its time belong together. The tags of accessories are not in it.
func (s *Images) Resolve(ctx context.Context, repository, tag string) (transfer.Head, error) {
	l, err := s.listing(ctx, repository)
	if err != nil {
		return transfer.Head{}, err
	}
	if head, ok := l.tags[tag]; ok {
		return head, nil
	}
	return s.Source.Resolve(ctx, repository, tag)
}

// Referrers adds an artifact's accessories, which Harbor knows even where it lacks the referrers API.
func (s *Images) Referrers(ctx context.Context, repository, digest string) ([]string, error) {
	l, err := s.listing(ctx, repository)
	if err != nil {
		return nil, err
	}
	referrers, err := s.Source.Referrers(ctx, repository, digest)
	return slices.Compact(slices.Sorted(slices.Values(append(referrers, l.accessories[digest]...)))), err
}
