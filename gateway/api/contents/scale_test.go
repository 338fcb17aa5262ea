package contents

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

// BenchmarkRepositories measures pages and searches, as whole requests, among 100,000 repositories, of which a member of one team may see
// a hundred.
//
//	go test -run '^$' -bench Repositories ./gateway/api/contents
//
// Where others use the processors, too, cpu-ms/op is what the request itself takes.
func BenchmarkRepositories(b *testing.B) {
	r := open(b, nil)
	name := func(i int) string { return fmt.Sprintf("org-%03d/app-%03d", i/100, i%100) }
	blob := r.pushBlob("team/app", ocispec.MediaTypeImageConfig, []byte(`{}`), 0)
	for i := range 100_000 {
		if i%1000 == 0 { // and a team's
			r.must(r.store.MountBlob(b.Context(), fmt.Sprintf("team/app-%03d", i/1000), "team/app", string(blob.Digest)))
		}
		r.must(r.store.MountBlob(b.Context(), name(i), "team/app", string(blob.Digest)))
	}
	b.Run("read all names, once after a start", func(b *testing.B) {
		defer alloctest.Processor(b)()
		for b.Loop() {
			for after, more := "", true; more; {
				var names []string
				var err error
				names, more, err = r.store.Repositories(b.Context(), after, 10_000)
				r.must(err)
				after = names[len(names)-1]
			}
		}
	})
	for _, who := range []struct {
		name string
		login.Identity
	}{{"all", root}, {"few", user("bob")}} {
		for _, page := range []struct{ name, path, after, search string }{
			{"first page", "/repositories", "", ""}, {"last page", "/repositories", name(99_900), ""},
			{"search many", "/repositories", "", "app"}, {"search one", "/repositories", "", "999/app-999"}, {"search none", "/repositories", "", "nothing like it"},
			{"first after a new one", "/repositories", "", ""},
		} {
			b.Run(who.name+"/"+page.name, func(b *testing.B) {
				defer alloctest.Processor(b)()
				for i := 0; b.Loop(); i++ {
					if page.name == "first after a new one" {
						r.must(r.store.MountBlob(b.Context(), fmt.Sprintf("new/%s-%d-%d", who.name, b.N, i), "team/app", string(blob.Digest)))
					}
					if w := r.ask(who.Identity, http.MethodGet, page.path, "after", page.after, "search", page.search); w.Code != http.StatusOK {
						b.Fatal(w.Body)
					}
				}
			})
		}
	}
}

// BenchmarkTags measures a page of 100 tags of repositories with few and with many.
func BenchmarkTags(b *testing.B) {
	r := open(b, nil)
	for _, tags := range []int{100, 100_000} {
		repository := fmt.Sprintf("of-%d", tags)
		image := r.pushImage(repository, configOf(b, "amd64", nil), []int64{50_000, 1000})
		manifest, err := r.store.Manifest(b.Context(), repository, string(image.Digest))
		r.must(err)
		for i := 0; i < tags; i += 50 {
			put := &proto.PutManifest{Repository: repository, Manifest: manifest}
			for j := range 50 {
				put.Tags = append(put.Tags, fmt.Sprintf("v%06d", i+j))
			}
			r.must(r.store.PutManifest(b.Context(), put))
		}
		for _, order := range []string{"name", newestFirst, highestFirst} {
			b.Run(fmt.Sprintf("tags=%d/%s", tags, order), func(b *testing.B) {
				defer alloctest.Processor(b)()
				for b.Loop() {
					w := r.ask(root, http.MethodGet, "/tags", "repository", repository, "order", order)
					var page struct{ Items []json.RawMessage }
					if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || len(page.Items) != 100 {
						b.Fatal(err, w.Body)
					}
				}
			})
		}
	}
}
