package upstream

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

const (
	app, stable = "hub/app", "stable"

	amd64, arm64, s390x = "linux/amd64", "linux/arm64", "linux/s390x"
	// attestation is what BuildKit names as the platform of one.
	attestation = "unknown/unknown"
)

// alone is a cluster of one node.
type alone struct{ Peers }

func (alone) Self() string { return "n1" }

// memoryBlobs keeps the bytes of each blob as one extent, by its id. A transfer reads them if the blob was stored just before it began.
type memoryBlobs struct{ extents sync.Map }

func (m *memoryBlobs) Append(_ context.Context, to blobstore.Progress, r io.Reader, _ func(context.Context, blobstore.Recorded) error) (
	blobstore.Progress, []*proto.Extent, uint64, error,
) {
	hash, id := sha256.New(), uuid.New()
	content, readErr := io.ReadAll(io.TeeReader(r, hash))
	m.extents.Store(string(id[:]), content)
	state, err := hash.(encoding.BinaryMarshaler).MarshalBinary()
	to.Size = uint64(len(content))
	to.Hashes = []*proto.HashState{{Algorithm: "sha256", State: state}}
	extent := &proto.Extent{Id: id[:], Size: to.Size, Layout: &proto.Layout{DataShards: 1, CellBytes: 4096}, Holders: []string{"n1"}}
	return to, []*proto.Extent{extent}, 0, errors.Join(readErr, err)
}

func (m *memoryBlobs) Read(_ context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error) {
	content, found := m.extents.Load(string(extents[0].GetId()))
	if !found {
		return nil, layout.ErrTooFewShards
	}
	return io.NopCloser(bytes.NewReader(content.([]byte)[offset:][:length])), nil
}

// fixture is a cache with a real store, which asks its upstream at each pull.
type fixture struct {
	*testing.T
	*Upstreams
	hub      *registrytest.Registry
	releases int
}

// runCache runs a subtest in virtual time, on a network in memory.
func runCache(t *testing.T, name string, test func(*fixture)) {
	hub := registrytest.New(t, registrytest.Options{})
	nettest.Subtest(t, name, func(t *testing.T) {
		c := &fixture{T: t, hub: hub}
		listener, err := nettest.Of(t).Host("hub").Listen("127.0.0.1:5000")
		c.must(err)
		server := &http.Server{Handler: hub}
		go func() { _ = server.Serve(listener) }() // It ends with the test.
		defer server.Close()

		store, _ := membertest.OpenStore(t)
		c.must(store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
		membertest.Raise(t, store, metadata.NewestLevel)
		c.must(store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.HistoryMs = new(metadata.DefaultHistoryAge.Milliseconds()) }))
		c.must(store.PutUpstream(t.Context(), &proto.Upstream{Name: "hub", Url: "http://127.0.0.1:5000", Repositories: []string{"**"}}))
		c.Upstreams, err = Open(Config{
			Store: store, Blobs: &memoryBlobs{}, Peers: alone{}, Guard: &outbound.Guard{Network: dial.Network{Sockets: nettest.Of(t).Host("n1")}},
			Dir: t.TempDir(), Room: func() uint64 { return 1 << 30 }, Metrics: prometheus.NewRegistry(),
		})
		c.must(err)
		defer c.Close()
		test(c)
	})
}

func (c *fixture) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// release is an index, with its images by their platforms.
type release struct {
	digest string
	images map[string]registrytest.Image
}

// release moves the upstream's tag to a new index.
func (c *fixture) release(platforms ...string) release {
	c.releases++
	r := release{images: map[string]registrytest.Image{}}
	var parts []v1.Descriptor
	for _, name := range platforms {
		r.images[name] = c.hub.Image("app", "", fmt.Appendln(nil, c.releases, name))
		parts = append(parts, r.images[name].For(name))
	}
	r.digest = c.hub.Index("app", stable, parts...).Digest.String()
	return r
}

// pull checks that the tag gives a release, and that each of some platforms is whole. Then it lets the cache finish its work.
func (c *fixture) pull(want release, platforms ...string) {
	c.Helper()
	index, _, err := c.Manifest(c.Context(), app, stable)
	c.must(err)
	if index.GetDigest() != want.digest {
		c.Fatalf("the tag gives %s, want %s", index.GetDigest(), want.digest)
	}
	for _, name := range platforms {
		c.must(c.FetchImage(c.Context(), app, want.images[name].Digest.String()))
	}
	c.pass(time.Second)
}

// pass moves the virtual clock on.
func (c *fixture) pass(d time.Duration) {
	c.must(loop.Sleep(c.Context(), d))
	synctest.Wait()
}

// withhold has the upstream fail for the layer of one platform, as if it went down before that was fetched.
func (c *fixture) withhold(r release, platform string) (mend func()) {
	return c.hub.On(r.images[platform].Layers[0].Digest.String(), registrytest.Status(http.StatusServiceUnavailable))
}

func (c *fixture) loseUpstream() { c.hub.On("", registrytest.Status(http.StatusServiceUnavailable)) }

func TestPlatformsInUseFollowATag(t *testing.T) {
	runCache(t, "over many moves, and no others do", func(c *fixture) {
		last := c.release(amd64, arm64, s390x, "linux/riscv64")
		c.pull(last, amd64, arm64, s390x)
		for range 12 {
			last = c.release(amd64, arm64, s390x, "linux/riscv64", "linux/ppc64le")
			c.pull(last, amd64)
		}
		for _, unused := range []string{"linux/riscv64", "linux/ppc64le"} {
			if c.hub.Count(last.images[unused].Digest.String()) > 0 {
				c.Errorf("%s was fetched, though nobody has pulled it", unused)
			}
		}
		c.loseUpstream()
		c.pull(last, amd64, arm64, s390x)
	})
	runCache(t, "also if the first try fails, and only another platform pulls", func(c *fixture) {
		c.pull(c.release(amd64, arm64), amd64)
		next := c.release(amd64, arm64)
		mend := c.withhold(next, amd64)
		c.pull(next, arm64)
		mend()
		c.pass(5 * time.Minute)
		c.loseUpstream()
		c.pull(next, amd64, arm64)
	})
	runCache(t, "but not one of which a client has only read the manifest", func(c *fixture) {
		old := c.release(amd64, arm64)
		c.pull(old, amd64)
		_, _, err := c.Manifest(c.Context(), app, old.images[arm64].Digest.String())
		c.must(err)
		next := c.release(amd64, arm64)
		c.pull(next, amd64)
		if c.hub.Count(next.images[arm64].Digest.String()) > 0 {
			c.Error("arm64 was fetched")
		}
	})
}

func TestBackgroundLeavesTheClientsHalf(t *testing.T) {
	runCache(t, "also for the platforms that follow a tag", func(c *fixture) {
		c.pull(c.release(amd64, arm64, s390x), amd64, arm64, s390x)
		next := c.release(amd64, arm64, s390x)
		c.hub.On("/manifests/", registrytest.Limit(4))
		_, _, err := c.Manifest(outbound.InBackground(c.Context()), app, stable)
		c.must(err)
		c.pass(time.Minute)
		if notes := c.notes(); !strings.Contains(notes, "allows 2 more of 4 pulls") {
			c.Errorf("the notes are %q", notes)
		}
		c.must(c.FetchImage(c.Context(), app, next.images[s390x].Digest.String()))
	})
	runCache(t, "and the status says so until the quota is used up", func(c *fixture) {
		c.hub.On("/manifests/", registrytest.Limit(10))
		for range 10 {
			_, _, err := c.Manifest(c.Context(), app, c.release(amd64).digest)
			c.must(err)
		}
		if notes := c.notes(); !strings.Contains(notes, "allows 0 more") || !strings.Contains(notes, "in the background wait") {
			c.Errorf("the notes are %q", notes)
		}
	})
}

func TestTransferOfAStoredBlob(t *testing.T) {
	runCache(t, "reads it here, as when two fetches of an image overlap", func(c *fixture) {
		stored := c.release(amd64)
		c.pull(stored, amd64)
		c.loseUpstream()
		layer := stored.images[amd64].Layers[0]
		late, err := c.join(c.Context(), transferKey{blobName{app, layer.Digest.String()}, direct})
		c.must(err)
		defer late.release()
		body, err := late.read(c.Context(), 0, late.size)
		c.must(err)
		defer body.Close()
		verifier := layer.Digest.Verifier()
		_, err = io.Copy(verifier, body)
		c.must(err)
		if !verifier.Verified() {
			c.Error("the transfer gave other bytes than the layer's")
		}
	})
}

func TestWhatATagFallsBackTo(t *testing.T) {
	// halfMoved leaves a whole release in the cache, and two later ones that lack arm64.
	halfMoved := func(c *fixture) (old, last release) {
		old = c.release(amd64, arm64, s390x)
		c.pull(old, amd64, arm64, s390x)
		for range 2 {
			last = c.release(amd64, arm64, s390x)
			c.withhold(last, arm64)
			c.pull(last, amd64)
		}
		c.loseUpstream()
		return old, last
	}
	runCache(t, "the last image with all platforms in use", func(c *fixture) {
		old, _ := halfMoved(c)
		c.pull(old, amd64, arm64, s390x)
	})
	runCache(t, "no banned image", func(c *fixture) {
		old, last := halfMoved(c)
		c.must(c.Store.PutRuling(c.Context(), &proto.Ruling{Id: "12345678", Ban: true, Repositories: "**", Digest: old.digest, Reason: "it leaks a key"}))
		c.pull(last, amd64)
	})
	runCache(t, "no withdrawn image", func(c *fixture) {
		old := c.release(amd64, arm64)
		c.pull(old, amd64, arm64)
		c.hub.Delete("app", stable)
		from, err := c.sourceOf(app)
		c.must(err)
		for range 3 {
			c.pass(time.Hour)
			_ = (&watcher{Upstreams: c.Upstreams, from: from, budget: rate.NewLimiter(rate.Inf, 0)}).round(c.Context(), 0) // What counts is checked below.
		}
		if withdrawn, err := c.Store.LocalIsWithdrawn(app, old.digest); !withdrawn {
			c.Fatalf("the withdrawal was not noticed: %v", err)
		}
		next := c.release(amd64, arm64)
		c.withhold(next, arm64)
		c.pull(next, amd64)
		c.loseUpstream()
		c.pull(next, amd64)
	})
	runCache(t, "an attestation is no platform", func(c *fixture) {
		old := c.release(attestation, amd64)
		c.pull(old, amd64)
		next := c.release(attestation, amd64)
		c.withhold(next, amd64)
		c.pull(next, attestation)
		c.loseUpstream()
		c.pull(old, amd64)
	})
	for _, lacking := range []string{attestation, s390x} {
		runCache(t, "none for an attestation that is missing, or a platform that was dropped: "+strings.ReplaceAll(lacking, "/", " "), func(c *fixture) {
			c.pull(c.release(amd64, lacking), amd64, lacking)
			next := c.release(amd64, attestation)
			c.withhold(next, attestation)
			c.pull(next, amd64)
			c.loseUpstream()
			c.pull(next, amd64)
		})
	}
	runCache(t, "none that lacks a platform which the current image has", func(c *fixture) {
		c.pull(c.release(amd64, arm64, s390x), arm64, s390x)
		next := c.release(amd64, arm64, s390x)
		c.withhold(next, arm64)
		c.withhold(next, s390x)
		c.pull(next, amd64)
		c.loseUpstream()
		c.pull(next, amd64)
	})
}
