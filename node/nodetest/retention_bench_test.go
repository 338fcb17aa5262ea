package nodetest

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/node/retention"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// BenchmarkRetention measures rules in a repository of 100,000 tags, each with an image of its own: one look at it, a
// round that deletes 1,000 of them, and requests beside such rounds.
//
//	go test -run '^$' -bench Retention -benchtime 5x ./node/nodetest
func BenchmarkRetention(b *testing.B) {
	c := Start(b, 1, func(cfg *settings.Config) { cfg.Collect.Interval, cfg.Retention.Notice = time.Hour, 0 })
	m, tags := c.Members[0], 100_000
	store := m.running().Metadata()
	var pushes errgroup.Group
	pushes.SetLimit(64)
	for i := range tags {
		pushes.Go(func() error {
			content := fmt.Appendf(nil, `{"number":%d}`, i)
			manifest := &atoll.Manifest{Digest: Digest(content), MediaType: manifestType, Size: uint64(len(content)), Content: content}
			return store.PutManifest(b.Context(), &atoll.PutManifest{Repository: "app", Manifest: manifest, Tags: []string{fmt.Sprint(i)}})
		})
	}
	if err := pushes.Wait(); err != nil {
		b.Fatal(err)
	}
	c.setPolicy(`{rules: [], retention: [{repositories: [app], keep: {newest: 100000}}]}`)
	b.Run("look", func(b *testing.B) {
		defer alloctest.Processor(b)()
		for b.Loop() {
			m.wantStatus(http.StatusOK, "GET", "/api/v1/retention/plan", nil, nil)
		}
	})
	// round does what the leader does, and tells when it is over.
	round := func() <-chan error {
		tags -= 1000
		c.setPolicy(fmt.Sprintf(`{rules: [], retention: [{repositories: [app], keep: {newest: %d}}]}`, tags))
		done := make(chan error, 1)
		go func() { done <- retention.New(store, zerolog.Nop()).Round(b.Context()) }()
		return done
	}
	b.Run("round", func(b *testing.B) {
		defer alloctest.Processor(b)()
		for b.Loop() {
			if err := <-round(); err != nil {
				b.Fatal(err)
			}
		}
	})
	for _, method := range []string{"PUT", "GET"} {
		b.Run(method, func(b *testing.B) {
			var beside, alone []time.Duration
			for b.Loop() {
				for done := round(); len(done) == 0; {
					beside = append(beside, m.timeRequest(method))
				}
				for len(alone) < len(beside) {
					alone = append(alone, m.timeRequest(method))
				}
			}
			slices.Sort(beside)
			slices.Sort(alone)
			for _, percent := range []int{50, 99} {
				i := len(alone) * percent / 100
				b.ReportMetric(float64(beside[i])/float64(alone[i]), fmt.Sprintf("p%d-times", percent))
			}
		})
	}
	if used, err := store.Usage(b.Context(), "app"); err != nil || used.GetImages() != uint64(tags) {
		b.Errorf("the rules have left %v, %v, want %d images", used, err, tags)
	}
}

// timeRequest pushes or pulls a tag, after a pause as clients make.
func (m *Member) timeRequest(method string) time.Duration {
	status, body := http.StatusOK, ""
	if method == "PUT" {
		status, body = http.StatusCreated, `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}`
	}
	time.Sleep(2 * time.Millisecond)
	began := time.Now()
	m.wantStatus(status, method, "/v2/other/manifests/latest", []byte(body), nil)
	return time.Since(began)
}
