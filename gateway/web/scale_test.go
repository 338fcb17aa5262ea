package web

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/api/projects"
	trendsapi "github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

var pagesSize = flag.Int("pages-size", 0, "time every page of a registry with so many repositories, and as many tags in one of them")

const (
	// maxPageBytes is what a page may have on the wire, and maxPageTime what it may take, however large the registry is.
	maxPageBytes = 300 << 10
	maxPageTime  = 100 * time.Millisecond
)

// largeRules let ann do everything, and others pull what is in no private project.
const largeRules = `rules: [{repositories: ["**"], subjects: ["user:ann"], rights: [admin]}, {repositories: ["org-*/**"], subjects: ["user:bob"], rights: [pull]}]`

// largeRegistry serves the pages of a registry with many repositories, and as many tags in one of them.
type largeRegistry struct {
	testing.TB
	store  *metadata.Store
	pages  *Pages
	digest string
}

func (r *largeRegistry) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func openLargeRegistry(t testing.TB, many int) *largeRegistry {
	store, log := membertest.OpenStore(t)
	r := &largeRegistry{TB: t, store: store}
	r.must(store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
	membertest.Raise(t, store, metadata.NewestLevel)
	rules, err := policy.Parse([]byte(largeRules))
	r.must(err)
	r.must(store.PutPolicy(t.Context(), 0, rules))
	for name, owner := range map[string]string{"team": "user:ann", "old": "user:fay", "org-0": "user:ann", "org-1": "user:ann"} {
		r.must(store.RestoreProject(t.Context(), &proto.Project{
			Name: name, Visibility: proto.Visibility_VISIBILITY_PRIVATE, Members: []*proto.Member{{Subject: owner, Role: proto.Role_ROLE_OWNER}},
		}))
	}
	r.fill(many)
	r.must(log.Machine.Sync()) // Otherwise a timer commits the last records while a page is measured.
	a := api.New(api.Config{Policy: store.LocalPolicy, Unexpected: func(_ context.Context, err error) { t.Error(err) }})
	contents.RoutesConfig{Store: store}.Register(a)
	events.Register(a, store)
	projects.Register(a, projects.Config{Store: store, Troubles: func(string) []string { return nil }})
	trendsapi.Register(a, store, func() trendsapi.Room { return trendsapi.Room{} })
	access.GetMe.Handle(api.Group{API: a}, func(ctx context.Context, _ *struct{}) (access.Me, error) {
		return access.Me{Name: api.CallerOf(ctx).Subject.Name, Kind: "user", Method: "password"}, nil
	})
	r.pages = New(a)
	return r
}

// fill pushes an image of its own for each repository and each tag. The project old has the few that are last in every order.
func (r *largeRegistry) fill(many int) {
	ctx := metadata.WithAccount(r.Context(), "user:ann")
	push := func(repository, tag, description string) {
		content := fmt.Appendf(nil, `{"schemaVersion":2,"manifests":[],"annotations":{"org.opencontainers.image.description":%q}}`, description)
		r.digest = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
		r.must(r.store.PutManifest(ctx, &proto.PutManifest{Repository: repository, Tags: []string{tag}, Manifest: &proto.Manifest{
			Digest: r.digest, Content: content, Size: uint64(len(content)), MediaType: "application/vnd.oci.image.index.v1+json",
		}}))
	}
	for n := range 60 {
		push(fmt.Sprintf("old/app-%02d", n), "main-9fceb02", "Rare")
	}
	push("team/app", "main-9fceb02", "The first")
	for n := range many {
		push(fmt.Sprintf("org-%d/app-%06d", n%10, n), "latest", fmt.Sprint("Serves the requests of customer ", n))
		push("team/app", fmt.Sprintf("1.%d.%d", n/50, n%50), fmt.Sprint("Build ", n))
	}
	r.must(r.store.DescribeRepository(ctx, "team/app", nil, new(strings.Repeat("## Usage\n\nRun it with `--help`, and *read* [this](https://example.com).\n\n", 200))))
	r.must(r.store.Summarize(ctx))
}

// open opens a page, which is given as the reader's name, a space, and the address.
func (r *largeRegistry) open(page string) {
	name, address, _ := strings.Cut(page, " ")
	who := login.Identity{Subject: policy.Subject{Kind: policy.User, Name: name}, Method: login.MethodPassword, Presented: true}
	request := httptest.NewRequest(http.MethodGet, Prefix+address, nil)
	ctx := api.WithCaller(metadata.WithBarrier(request.Context()), who, api.Client{Host: "registry.example.com"})
	w := httptest.NewRecorder()
	r.pages.ServeHTTP(w, request.WithContext(ctx))
	if w.Code != http.StatusOK || w.Body.Len() > maxPageBytes || strings.Contains(w.Body.String(), `class="fault"`) {
		_, main, _ := strings.Cut(w.Body.String(), "<main")
		r.Fatalf("%s: status %d, %d bytes:\n%.2000s", page, w.Code, w.Body.Len(), main)
	}
}

// largePages are the pages that depend on the contents. ann sees all of them, bob most, and fay few.
func (r *largeRegistry) largePages() map[string]string {
	return map[string]string{
		"home": "ann ", "home, most": "bob ", "home, few": "fay ",
		"search a name": "ann ?search=app-0000", "search a description": "ann ?search=rare", "search nothing": "ann ?search=nothing-like-it",
		"search a tag": "ann ?search=team/app:1.", "search a part of a tag": "ann ?search=team:9fceb02", "search a digest": "ann ?search=" + r.digest[:20],
		"list by last push": "ann repositories", "list by name": "ann repositories?order=name&after=org-5", "list by size": "ann repositories?order=size",
		"list by pulls": "ann repositories?order=pulls", "list, most": "bob repositories?order=size", "list, few": "fay repositories?order=size",
		"list by text": "ann repositories?text=rare", "list by kind": "ann repositories?kind=chart", "list by visibility": "ann repositories?visibility=private",
		"projects": "ann projects", "project": "ann project?name=org-1", "project, few": "fay project?name=old", "project, a tag": "ann project?name=team&text=9fceb02",
		"project, usage": "ann project?name=org-1&tab=usage",
		"repository":     "ann repository?name=team/app", "tags by name": "ann repository?name=team/app&order=name", "tags by version": "ann repository?name=team/app&order=version",
		"tags by a part": "ann repository?name=team/app&contains=9fceb02",
		"image":          "ann image?repository=team/app&reference=1.0.1", "compare": "ann compare?repository=team/app&from=1.0.1&to=1.0.2",
		"untagged images": "ann restore?repository=team/app", "deleted images": "ann restore?repository=team/app&deleted", "tag history": "ann activity?repository=team/app&tag=1.0.1",
		"activity": "ann activity", "activity, few": "fay activity", "activity of a project": "ann activity?project=old", "activity of nobody": "ann activity?person=eve",
		"usage": "ann usage", "usage, few": "fay usage", "usage of a project": "ann usage?name=org-1/**", "usage of a repository": "ann usage?name=team/app",
	}
}

// TestPagesAreQuick prints the time of each page on the server, for a quiet machine:
//
//	go test -v -timeout 1h -run TestPagesAreQuick ./gateway/web -pages-size 100000
func TestPagesAreQuick(t *testing.T) {
	if *pagesSize == 0 {
		t.Skip("requires -pages-size")
	}
	r := openLargeRegistry(t, *pagesSize)
	pages := r.largePages()
	for _, name := range slices.Sorted(maps.Keys(pages)) {
		took := make([]time.Duration, 7)
		for i := range took {
			began := time.Now()
			r.open(pages[name])
			took[i] = time.Since(began)
		}
		slices.Sort(took)
		median := took[len(took)/2]
		if t.Logf("%-24s median %6.1f ms, best %6.1f ms", name, median.Seconds()*1000, took[0].Seconds()*1000); median > maxPageTime {
			t.Errorf("%s takes more than %s", name, maxPageTime)
		}
	}
}

// TestPagesDoNotGrow compares pages of a registry with those of one that has four times as much: they take as many allocations,
// which time on a busy machine would not tell. The smaller one is large enough to reach the bounds of searches.
func TestPagesDoNotGrow(t *testing.T) {
	if !needtest.All() || alloctest.RaceDetector {
		t.Skip("fills a large registry; the race detector allocates, too")
	}
	small, large := openLargeRegistry(t, 2000), openLargeRegistry(t, 8000)
	for name, page := range small.largePages() {
		few := testing.AllocsPerRun(2, func() { small.open(page) })
		many := testing.AllocsPerRun(2, func() { large.open(large.largePages()[name]) })
		if t.Logf("%s: %.0f and %.0f", name, few, many); many > few*1.3+100 {
			t.Errorf("%s: %.0f allocations instead of %.0f", name, many, few)
		}
	}
}
