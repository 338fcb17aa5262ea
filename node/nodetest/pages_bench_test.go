package nodetest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// BenchmarkOperatorPages has an operator open pages on a follower of three nodes. They have 100,000 repositories with an image each,
// and as many tags in one more:
//
//	go test ./node/nodetest -run '^$' -bench OperatorPages -benchtime 50x
func BenchmarkOperatorPages(b *testing.B) {
	const many, clients = 100_000, 100
	c := loggedIn(b, 3)
	store := c.Leader().running().Metadata()
	index := func(n int) *atoll.Manifest {
		content := fmt.Appendf(nil, `{"schemaVersion":2,"manifests":[],"annotations":{"n":"%d"}}`, n)
		return &atoll.Manifest{Digest: Digest(content), Content: content, Size: uint64(len(content)), MediaType: "application/vnd.oci.image.index.v1+json"}
	}
	if errs := atOnce(clients, func(client int) (err error) {
		for n := client; n < many && err == nil; n += clients {
			for _, repository := range []string{"team/app", fmt.Sprintf("org-%03d/app-%06d", n%1000, n)} {
				err = errors.Join(err, store.PutManifest(b.Context(), &atoll.PutManifest{Repository: repository, Manifest: index(n), Tags: []string{fmt.Sprint("1.0.", n)}}))
			}
		}
		return err
	}); len(errs) > 0 {
		b.Fatal(errs[0])
	}
	c.checkState()
	m := c.follower()
	m.wantStatus(http.StatusOK, "GET", "/api/v1/me", nil, nil) // The password is hashed once.
	for _, page := range []string{
		"", "?search=app-0999", "?search=1.0", "?search=team/app:1.0.5", "?search=" + index(7).GetDigest()[:19], "repository?name=team/app", "repository?name=team/app&order=version",
		"repositories", "repositories?order=size", "repositories?text=nothing", "repository?name=team/app&contains=0.9999", "projects", "gates", "signers",
		"image?repository=team/app&reference=1.0.7", "history", "cluster", "garbage", "upgrade", "tasks", "usage", "retention", "log", "webhooks", "accounts", "policy",
	} {
		b.Run("ui/"+page, func(b *testing.B) {
			var took []float64
			size := 0
			for b.Loop() {
				began := time.Now()
				_, body, err := m.expect(http.StatusOK, "GET", "/ui/"+page, nil)
				if err != nil {
					b.Fatal(err)
				}
				took, size = append(took, time.Since(began).Seconds()*1000), len(body)
			}
			b.ReportMetric(slices.Max(took), "worst-ms")
			b.ReportMetric(float64(size)/1024, "KiB")
		})
	}
}
