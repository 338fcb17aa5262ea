package inventory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/node/internal/storetest"
)

// allPages returns the images that each page has shown, and the last page. With found, every image has what is looked for.
func allPages(t *testing.T, i *Inventory, limit int, found bool) (pages [][]Image, last Page) {
	t.Helper()
	query := Query{May: func(repository string) bool { return repository != "hidden" }}
	for more := true; more; more = last.Next != "" {
		var shown []Image
		page, err := i.Search(t.Context(), query, api.Page{After: last.Next, Limit: limit}, func(_ context.Context, images []Image, counts *Counts, onPage bool) error {
			counts.Examined += len(images)
			if found {
				counts.Found += len(images)
			}
			if onPage {
				shown = append(shown, images...)
			}
			return nil
		})
		if err != nil || strings.Contains(page.Next, "hidden") || found && len(shown) > limit {
			t.Fatalf("a page of %d images: %+v, %v", len(shown), page, err)
		}
		pages, last = append(pages, shown), page
	}
	return pages, last
}

func expectEachOnce(t *testing.T, pages [][]Image, last Page, want int) {
	t.Helper()
	images, names := slices.Concat(pages...), map[string]bool{}
	for _, image := range images {
		names[image.Repository+image.Digest] = true
	}
	if len(images) != want || len(names) != want || last.Examined != want || last.Incomplete {
		t.Errorf("got %d images with %d names and the counts %+v, want %d", len(images), len(names), last, want)
	}
	if !slices.IsSortedFunc(images, func(a, b Image) int { return b.Pulled.Compare(a.Pulled) }) {
		t.Error("the images that were pulled last are not first")
	}
}

func TestBothOrdersHaveEachImageOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := storetest.Open(t)
		for _, repository := range []string{"a", "hidden", "z"} {
			var images []v1.Descriptor
			for n := range 7 {
				images = append(images, r.Image(repository, fmt.Sprint("v", n)))
			}
			index := r.Index(repository, images[:4]...)
			outer := r.Index(repository, index)
			for _, pulled := range []v1.Descriptor{images[4], images[0], images[1], images[2], index, images[5], outer, images[4]} {
				time.Sleep(time.Minute)
				r.Store.CountPull("", repository, "", pulled.Digest.String())
				r.Must(r.Store.FlushPulls(t.Context()))
			}
		}
		i := New(r.Store, nil)
		for _, i.maxWalked = range []int{1, maxWalked} {
			for _, limit := range []int{1, 2, 100} {
				pages, last := allPages(t, i, limit, true)
				expectEachOnce(t, pages, last, 14)
			}
		}
	})
}

func TestAPageReadsOnlyItsShare(t *testing.T) {
	t.Parallel()
	r := storetest.Open(t)
	for _, repository := range []string{"hidden", "pulled", "unused"} {
		for n := range 510 {
			image := r.Manifest(repository, v1.Manifest{Layers: []v1.Descriptor{}, Annotations: map[string]string{"n": fmt.Sprint(n)}})
			if repository != "unused" {
				r.Store.CountPull("", repository, "", image.Digest.String())
			}
		}
	}
	r.Must(r.Store.FlushPulls(t.Context()))
	i := New(r.Store, nil)
	i.maxWalked = 1
	pages, last := allPages(t, i, 100, false)
	expectEachOnce(t, pages, last, 1020)
	for _, page := range pages {
		if len(page) > 500 {
			t.Errorf("a page has looked into %d images", len(page))
		}
	}
	if left, err := i.Unreached(t.Context(), Query{Prefix: "pulled"}, Counts{Examined: 10}); err != nil || left != 500 {
		t.Errorf("%d images are not reached: %v", left, err)
	}
	first, err := i.Find(t.Context(), packages.Search{Name: "kelp", Limit: 1})
	if err != nil || !first.Coverage.Incomplete || first.Next == "" {
		t.Errorf("the first page does not say that it is incomplete: %+v, %v", first, err)
	}
}

func TestMalformedPlacesAreRefused(t *testing.T) {
	t.Parallel()
	i := New(storetest.Open(t).Store, nil)
	for _, after := range []string{"x", "1,2,a", "1,x,a,b", "1,2,a,b!", "1,@,a,b!1.2"} {
		if _, err := i.Find(t.Context(), packages.Search{Name: "kelp", After: after, Limit: 1}); !errors.Is(err, packages.ErrPlace) {
			t.Errorf("%q: %v", after, err)
		}
	}
}
