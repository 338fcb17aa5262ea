package metadata

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// find returns the names on all pages of a query, which is about all repositories unless it has candidates.
func (k *keeper) find(query RepositoryQuery) (names []string) {
	k.t.Helper()
	if query.Limit = cmp.Or(query.Limit, 100); query.Among == nil {
		var err error
		query.Among, err = k.RepositoryNames(k.t.Context())
		noError(k.t, err)
	}
	for {
		page, err := k.FindRepositories(k.t.Context(), query)
		noError(k.t, err)
		if names, query.After = append(names, page.Names...), page.Next; page.Next == "" {
			return names
		}
	}
}

func (k *keeper) listingOf(repository string) RepositoryListing {
	k.t.Helper()
	listings, err := k.LocalListings([]string{repository})
	noError(k.t, err)
	return listings[repository]
}

// annotated pushes an artifact that describes itself, a second later.
func (k *keeper) annotated(repository, artifactType, description string, tags ...string) (digest string) {
	k.t.Helper()
	k.advance(time.Second)
	content, err := json.Marshal(map[string]any{"artifactType": artifactType, "annotations": map[string]string{descriptionKey: description}})
	noError(k.t, err)
	manifest := manifestOf(string(content))
	noError(k.t, k.put(repository, manifest, tags...))
	return manifest.GetDigest()
}

const (
	imageType = "application/vnd.oci.image.config.v1+json"
	chartType = "application/vnd.cncf.helm.config.v1+json"
)

// Whichever way a page is found, the pages together are what sorting and filtering all repositories gives.
func TestPagesOfRepositoriesAreSortedAndComplete(t *testing.T) {
	t.Parallel()
	k, random := openKeeper(t, ServedLevel), rand.New(rand.NewPCG(3, 4))
	var names []string
	pushed := map[string]uint64{}
	for i, n := range random.Perm(150) {
		name, kind, words := fmt.Sprintf("team-%d/app-%03d", n%5, n), imageType, strings.Repeat("x", random.IntN(9))
		if n%40 == 0 {
			kind, words = chartType, "A Rare Käfer"
		}
		digest := k.annotated(name, kind, words, "v1")
		for range random.IntN(4) {
			k.CountPull("", name, "v1", digest)
		}
		if names, pushed[name] = append(names, name), uint64(i); i == 100 { // The others stay in the queue.
			noError(t, k.Summarize(t.Context()))
		}
	}
	noError(t, k.FlushPulls(t.Context()))
	slices.Sort(names)
	listings, err := k.LocalListings(names)
	noError(t, err)
	numbers := map[RepositoryOrder]func(string) uint64{
		ByName: func(string) uint64 { return 0 }, ByLastPush: func(name string) uint64 { return pushed[name] },
		BySize: func(name string) uint64 { return listings[name].Bytes }, ByPulls: func(name string) uint64 { return listings[name].Pulls },
	}
	for order, number := range numbers {
		for _, every := range []int{1, 2, 11, 70} {
			for _, filter := range []RepositoryQuery{{}, {Text: "rare"}, {Text: "KÄFER"}, {Text: "app-1"}, {Kind: "chart"}, {Text: "image"}} {
				var want []string
				for i, name := range names {
					if i%every != 0 {
						continue
					}
					filter.Among = append(filter.Among, name)
					if l := listings[name]; strings.Contains(strings.ToLower(name+" "+l.Description), strings.ToLower(filter.Text)) && strings.Contains(l.Kind, filter.Kind) {
						want = append(want, name)
					}
				}
				slices.SortStableFunc(want, func(a, b string) int { return cmp.Compare(number(b), number(a)) })
				filter.Order, filter.Limit = order, 2
				if got := k.find(filter); !slices.Equal(got, want) {
					t.Fatalf("order %q, every %d, text %q, kind %q:\n%q\nwant\n%q", order, every, filter.Text, filter.Kind, got, want)
				}
			}
		}
	}
	if rare := k.find(RepositoryQuery{Text: "rare"}); len(rare) != 4 {
		t.Errorf("the rare ones are %q", rare)
	}
}

func TestTheMainImageDescribesItsRepository(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	want := func(kind, description string) {
		t.Helper()
		for range 2 { // before the leader has come to it, and after
			if got := k.listingOf("app"); got.Kind != kind || got.Description != description {
				t.Fatalf("the listing is %+v, want %q and %q", got, kind, description)
			}
			noError(t, k.Summarize(t.Context()))
		}
		if queued, err := k.queued("", 1); err != nil || len(queued) > 0 {
			t.Fatal("still in the queue:", queued, err)
		}
	}
	k.annotated("app", chartType, " The first\n\x1bchart.\n\nMore about it.", "1")
	want("chart", "The first chart.")
	k.image("app", "signature", strings.Replace(digestOf("any"), ":", "-", 1)+".sig")
	want("chart", "The first chart.")
	k.annotated("app", imageType, strings.Repeat("ä", 200), "latest")
	k.annotated("app", chartType, "newest", "2")
	want("image", strings.Repeat("ä", 126)+"…")
	noError(t, k.DeleteTag(t.Context(), "app", "latest", nil))
	want("chart", "newest")
	noError(t, k.DescribeRepository(t.Context(), "app", new("by hand"), nil))
	want("chart", "by hand")
	noError(t, k.DescribeRepository(t.Context(), "app", new(""), nil))
	want("chart", "newest")

	// A summary that was read before a push does not take the repository out of the queue.
	k.annotated("app", chartType, "older", "3")
	outdated, err := k.summary("app", new(summaryBytes))
	noError(t, err)
	k.annotated("app", chartType, "newer", "4")
	_, err = k.propose(t.Context(), &proto.Command{Body: &proto.Command_PutSummaries{PutSummaries: &proto.PutSummaries{Summaries: []*proto.Summary{outdated}}}})
	noError(t, err)
	want("chart", "newer")
}

func TestADescriptionGoesAndComesBackWithItsRepository(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, ServedLevel), t.Context()
	want := func(readme string, waiting bool) {
		t.Helper()
		got, _ := k.Description(ctx, "app") // It is empty while the repository is gone.
		if waits := dump(t, k.machine, string(bucketDeletedDescriptions)); got.GetReadme() != readme || strings.Contains(waits, "secret") != waiting {
			t.Fatalf("the README is %q, want %q; history has %s", got.GetReadme(), readme, waits)
		}
	}
	k.image("app", "one", "1")
	noError(t, errors.Join(k.DescribeRepository(ctx, "app", nil, new("secret")), k.DescribeRepository(ctx, "app", new("line"), nil)))
	want("secret", false)
	noError(t, k.DeleteRepository(ctx, "app"))
	want("", true)
	k.image("app", "another", "2")
	want("", true)
	_, err := k.RestoreTag(ctx, TagRestore{Repository: "app", Tag: "1"})
	noError(t, err)
	want("secret", false)
	noError(t, k.DeleteRepository(ctx, "app"))
	_, err = k.RestoreRepository(ctx, "app")
	noError(t, err)
	if want("secret", false); k.listingOf("app").Description != "line" {
		t.Errorf("after the restore the listing is %+v", k.listingOf("app"))
	}
	noError(t, k.DeleteForever(ctx, "app", "", nil))
	want("", false)
	k.image("app", "one", "1")
	noError(t, errors.Join(k.DescribeRepository(ctx, "app", nil, new("secret")), k.DeleteRepository(ctx, "app")))
	k.pass(DefaultHistoryAge + day)
	want("", false)
}

func TestBadDescriptionsAreRefused(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	k.image("app", "one", "1")
	for _, bad := range [][2]string{{"two\nlines", ""}, {"\xff", ""}, {"", "\xff"}, {strings.Repeat("x", maxLineBytes+1), ""}, {"", strings.Repeat("x", maxCommandBytes)}} {
		if err := k.DescribeRepository(t.Context(), "app", &bad[0], &bad[1]); !errors.Is(err, ErrInvalid) {
			t.Errorf("%.20q: %v", bad, err)
		}
	}
	if err := k.DescribeRepository(t.Context(), "none", new("text"), nil); !errors.Is(err, ErrRepositoryUnknown) {
		t.Errorf("an unknown repository: %v", err)
	}
}

func TestListingsOfAnUpgradedCluster(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, historyLevel), t.Context()
	k.annotated("old", chartType, "From before", "1")
	k.image("large", "one", "1")
	k.image("gone", "two", "1")
	refused := func(want error) {
		t.Helper()
		_, err := k.FindRepositories(ctx, RepositoryQuery{Order: BySize})
		if got := k.find(RepositoryQuery{Text: "l"}); !errors.Is(err, want) || !slices.Equal(got, []string{"large", "old"}) || k.listingOf("old").Kind != "chart" {
			t.Fatalf("by size: %v; by name: %q; listing: %+v", err, got, k.listingOf("old"))
		}
		_, err = k.Usage(ctx, "**")
		noError(t, err)
	}
	if refused(ErrLevel); !errors.Is(k.DescribeRepository(ctx, "old", new("text"), nil), ErrLevel) {
		t.Error("a description is taken below the level")
	}
	noError(t, k.RaiseLevel(ctx, listingsLevel, k.LocalNodes()))
	refused(ErrRepositoriesUnsorted)
	k.image("new", "three", "1")
	noError(t, errors.Join(k.DeleteRepository(ctx, "gone"), k.DescribeRepository(ctx, "large", new("Before the backfill"), nil)))
	k.pass(time.Second)
	noError(t, k.Summarize(ctx))
	if got := k.find(RepositoryQuery{Order: ByLastPush}); !slices.Equal(got, []string{"new", "large", "old"}) {
		t.Errorf("by last push: %q", got)
	}
	if got := k.find(RepositoryQuery{Order: BySize, Text: "before"}); !slices.Equal(got, []string{"large", "old"}) {
		t.Errorf("by size: %q", got)
	}
}

func TestPartsOfTagsAreFound(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	k.signed("app", "main-9FCEB02")
	k.image("app", "other", "v1.0.0-9fceb02", "v2.0.0")
	k.image("lib", "other", "9fceb02")
	for _, page := range []TagPage{{}, {Newest: true}, {Highest: true}} {
		for contains, want := range map[string][]string{"9fceb": {"main-9FCEB02", "v1.0.0-9fceb02"}, "": {"main-9FCEB02", "v1.0.0-9fceb02", "v2.0.0"}, "sig": nil} {
			var got []string
			page.Contains, page.Unattached, page.Limit = contains, true, 1
			for more := true; more; more = page.After != "" {
				tags, next, err := k.TagPage(t.Context(), "app", page)
				noError(t, err)
				if page.After = next; len(tags) > 0 {
					got = append(got, tags[0].Name)
				}
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%+v finds %q", page, got)
			}
		}
	}
	for looks, want := range map[int]int{1000: 3, seekLooks + 2: 1} {
		matches, cutShort, err := k.FindInTags(t.Context(), []string{"app", "lib"}, "fceb", looks, 10)
		if err != nil || len(matches) != want || cutShort != (want < 3) {
			t.Errorf("with %d looks: %v, cut short: %v, %v", looks, matches, cutShort, err)
		}
	}
}

// Listings cost a push the same few records, however many layers it has.
func TestListingsAddLittleToAPush(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, ServedLevel)
	k.image("app", "one", "1")
	before := dump(t, k.machine, string(bucketListings), string(bucketListingOrders))
	noError(t, k.layer("app", "another layer"))
	if after := dump(t, k.machine, string(bucketListings), string(bucketListingOrders)); after != before {
		t.Errorf("a layer has changed\n%s\ninto\n%s", before, after)
	}
	k.image("app", "two", "2")
	if got := k.listingOf("app").Bytes; got != 3*layerBytes+6 {
		t.Errorf("after the manifest the size is %d", got)
	}
}
