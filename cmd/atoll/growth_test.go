package main

import (
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

var growthImages = flag.Int("growth-images", 0, "TestCostGrowsAsTheWork compares this many images with a tenth of them")

// processorTime returns what this process uses while it does something.
func processorTime(t *testing.T, do func()) time.Duration {
	t.Helper()
	used := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			t.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	before := used()
	do()
	return used() - before
}

// fill pushes images that share a layer. Each has a config of its own, which is of the usual size and lives in the state.
func (s *site) fill(repository string, images int) {
	s.t.Helper()
	const base = "the layer that all images share"
	s.http(http.StatusCreated, http.MethodPost, "/v2/"+repository+"/blobs/uploads/?digest="+sum(base), base)
	var pushes errgroup.Group
	pushes.SetLimit(16)
	send := func(method, path, body string) error {
		response, answer, err := s.Members[0].Do(method, "/v2/"+repository+path, strings.NewReader(body), http.Header{"Content-Type": {manifestMediaType}})
		if err == nil && response.StatusCode != http.StatusCreated {
			err = fmt.Errorf("%s %s: %s", method, path, answer)
		}
		return err
	}
	for i := range images {
		pushes.Go(func() error {
			config := fmt.Sprintf(`{"author":"%d","comment":"%6000d"}`, i, i)
			if err := send(http.MethodPost, "/blobs/uploads/?digest="+sum(config), config); err != nil {
				return err
			}
			layer := fmt.Sprintf(`"layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar","digest":%q,"size":%d}]`, sum(base), len(base))
			return send(http.MethodPut, fmt.Sprint("/manifests/build-", i), strings.Replace(manifestWith(config, ""), `"layers":[]`, layer, 1))
		})
	}
	if err := pushes.Wait(); err != nil {
		s.t.Fatal(err)
	}
}

// The test is not parallel, so that the process's time is all its own.
func TestCostGrowsAsTheWork(t *testing.T) {
	if *growthImages == 0 || alloctest.RaceDetector {
		t.Skip("takes -growth-images, and no race detector")
	}
	costs := func(images int) map[string]time.Duration {
		source, target := &site{Cluster: nodetest.Start(t, 1), t: t}, &site{Cluster: nodetest.Start(t, 1), t: t}
		source.fill("app", images)
		export := filepath.Join(t.TempDir(), "export")
		source.atoll("image export app --to " + export)
		source.policy(`{rules: [], retention: [{repositories: [app], keep: {newest: 1}}]}`)
		costs := map[string]time.Duration{
			"import":    processorTime(t, func() { target.atoll("image import " + export) }),
			"retention": processorTime(t, func() { t.Log(source.atoll("retention run --forever")) }),
		}
		if left, imported := len(source.tags("app")), len(target.tags("app")); left != 1 || imported != images {
			t.Fatalf("of %d tags, retention left %d and the import brought %d", images, left, imported)
		}
		return costs
	}
	few, many := costs(*growthImages/10), costs(*growthImages)
	for what, cost := range many {
		ratio := float64(cost) / float64(few[what])
		t.Logf("%s: %v for %d images, %v for %d: %.1f times", what, few[what], *growthImages/10, cost, *growthImages, ratio)
		if ratio > 20 {
			t.Errorf("%s of ten times the images costs %.1f times as much", what, ratio)
		}
	}
}
