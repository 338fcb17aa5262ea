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
	"github.com/atollregistry/atoll/node/nodetest/storetest"
)

// allPages returns the images that each page has shown, and the last page. With found, every image has what is looked for.
func allPages(t *testing.T, i *Inventory, limit int, found, partial bool) (pages [][]Image, last Page) {
	t.Helper()
	query := Query{Partial: partial, May: func(repository string) bool { return repository != "hidden" }}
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
		if !partial && (page.Incomplete || len(pages) > 0 && page.Found != last.Found) {
			t.Errorf("a page does not count all images: %+v after %+v", page, last)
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
				for _, partial := range []bool{false, true} {
					pages, last := allPages(t, i, limit, true, partial)
					expectEachOnce(t, pages, last, 14)
				}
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
	pages, last := allPages(t, i, 100, false, true)
	expectEachOnce(t, pages, last, 1020)
	for _, page := range pages {
		if len(page) > 500 {
			t.Errorf("a page has looked into %d images", len(page))
		}
	}
	whole, err := i.Find(t.Context(), packages.Search{Name: "kelp", Limit: 1})
	if err != nil || whole.Coverage.Incomplete || whole.Next != "" {
		t.Errorf("a search that is not partial has stopped early: %+v, %v", whole, err)
	}
	first, err := i.Find(t.Context(), packages.Search{Name: "kelp", Limit: 1, Partial: true})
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
