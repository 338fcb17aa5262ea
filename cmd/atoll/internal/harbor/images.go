package harbor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/policy"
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
	// storage is Harbor's own folder of images, or nil.
	storage transfer.Files
	// admin says that the login sees all projects.
	admin bool
	// catalog is read once, and so are the digests of all artifacts.
	catalog    func() (*catalog, error)
	allDigests func() ([]string, error)
	// probes counts the requests that have looked for signatures in repositories of their own.
	probes atomic.Int64
}

// catalog has Harbor's projects, and the descriptions of the repositories of all but the proxy caches.
type catalog struct {
	projects     map[string]project
	repositories map[string]string
}

var (
	_ transfer.Files     = (*Images)(nil)
	_ transfer.UseSource = (*Images)(nil)
)

// Images checks the login, and returns the source. storage may be nil. tell gets a sentence for each thing that is left out, and is
// never called concurrently.
func (c *Client) Images(ctx context.Context, storage transfer.Files, tell func(note string)) (_ *Images, err error) {
	s := &Images{client: c, storage: storage, tell: tellOnce(tell), admin: c.isAdmin(ctx)}
	if !s.admin {
		if accepted, err := c.accepts(ctx, c.user, c.password); !accepted {
			return nil, cmp.Or(err, c.wrongLogin())
		}
		tell(c.user + " is not known to be a system administrator of Harbor: only the projects that this login sees are imported")
	}
	s.catalog = sync.OnceValues(func() (*catalog, error) { return s.readCatalog(ctx) })
	s.allDigests = sync.OnceValues(func() ([]string, error) { return s.readAllDigests(ctx) })
	s.listings = bounded.Cache[string, *listing](maxListings)
	s.Source, err = live.New(c.base.String(), c)
	return s, err
}

// tellOnce passes each note on once, and one at a time.
func tellOnce(tell func(string)) func(string) {
	var mu sync.Mutex
	told := map[string]bool{}
	return func(note string) {
		mu.Lock()
		defer mu.Unlock()
		if !told[note] {
			told[note] = true
			tell(note)
		}
	}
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
func (s *Images) IsPrivate(_ context.Context, repository string) (bool, error) {
	all, err := s.catalog()
	if err != nil {
		return false, err
	}
	p, known := all.projects[policy.ProjectName(repository)]
	return known && !p.isPublic(), nil
}

// Repositories returns those of all projects but the proxy caches.
func (s *Images) Repositories(context.Context) ([]string, error) {
	all, err := s.catalog()
	if err != nil {
		return nil, err
	}
	return sortedKeys(all.repositories), nil
}

func sortedKeys[T any](all map[string]T) []string { return slices.Sorted(maps.Keys(all)) }

func (s *Images) readCatalog(ctx context.Context) (*catalog, error) {
	projects, err := s.client.projects(ctx)
	if err != nil {
		return nil, err
	}
	all := &catalog{map[string]project{}, map[string]string{}}
	for _, p := range projects {
		all.projects[p.Name] = p
		if p.Registry != 0 {
			s.tell(fmt.Sprintf("project %s is a proxy cache, and is left out: its upstream fetches the images again", p.Name))
			continue
		}
		repositories, err := s.client.list[named](ctx, repositoriesOf(p.Name))
		if outbound.Status(err) == http.StatusForbidden && !s.admin {
			s.tell(fmt.Sprintf("%s may not list the repositories of project %s: name them with --repositories", s.client.user, p.Name))
		} else if err != nil {
			return nil, err
		}
		for _, r := range repositories {
			all.repositories[r.Name] = r.Description
		}
	}
	return all, nil
}

func repositoriesOf(project string) string {
	return "/projects/" + url.PathEscape(project) + "/repositories"
}

// Uses returns the times of a repository's artifacts.
func (s *Images) Uses(ctx context.Context, repository string) (map[string]transfer.Use, error) {
	l, err := s.listing(ctx, repository)
	if err != nil {
		return nil, err
	}
	return l.uses, nil
}

// Manifests returns the artifacts, and the signatures of images elsewhere. Their parts and accessories come with them.
func (s *Images) Manifests(ctx context.Context, repository string) ([]string, error) {
	l, err := s.listing(ctx, repository)
	if err != nil {
		return nil, err
	}
	return slices.Clone(l.roots), nil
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
	head, err := s.Source.Resolve(ctx, repository, tag)
	if !isRefusedByCheck(err) {
		return head, err
	}
	var found artifact
	_, err = s.client.get(ctx, artifactsOf(repository)+"/"+url.PathEscape(tag), &found)
	return transfer.Head{Digest: found.Digest, MediaType: found.MediaType}, err
}

// exists asks Harbor for a tag or a digest, whatever its lists say.
func (s *Images) exists(ctx context.Context, repository, reference string) (bool, error) {
	switch _, err := s.Source.Resolve(ctx, repository, reference); {
	case err == nil, isRefusedByCheck(err):
		return true, nil
	case errors.Is(err, transfer.ErrMissing):
		return false, nil
	default:
		return false, err
	}
}

// isRefusedByCheck reports whether Harbor refuses a manifest as vulnerable or unsigned. It does so even to its administrators.
func isRefusedByCheck(err error) bool { return outbound.Status(err) == http.StatusPreconditionFailed }

// Manifest reads what Harbor's checks refuse from its storage. They never refuse blobs.
func (s *Images) Manifest(ctx context.Context, repository, digest string) (transfer.Manifest, error) {
	manifest, err := s.Source.Manifest(ctx, repository, digest)
	if !isRefusedByCheck(err) {
		return manifest, err
	}
	if s.storage == nil {
		return manifest, errors.New("it is refused by Harbor's check for vulnerable or unsigned images: give Harbor's folder of images with --storage")
	}
	manifest, err = s.storage.Manifest(ctx, repository, digest)
	if errors.Is(err, transfer.ErrMissing) { // An index would arrive without such a part, as if Harbor lacked it.
		err = errors.New("it is refused by Harbor's checks, and the folder of --storage lacks it: give the current one")
	}
	return manifest, err
}

// Referrers adds an artifact's accessories, which Harbor knows even where it lacks the referrers API.
func (s *Images) Referrers(ctx context.Context, repository, digest string) ([]string, error) {
	l, err := s.listing(ctx, repository)
	if err != nil {
		return nil, err
	}
	if referrers, known := l.referrers[digest]; known && l.faults[digest] == nil {
		return referrers, nil
	}
	referrers, err := s.Source.Referrers(ctx, repository, digest)
	return slices.Compact(slices.Sorted(slices.Values(append(referrers, l.referrers[digest]...)))), err
}
