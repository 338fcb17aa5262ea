package node

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/recovery/refill"
	atoll "github.com/atollregistry/atoll/proto"
)

// arrivingDir, in the data folder, holds blobs from upstreams while they arrive.
const arrivingDir = "arriving"

func openUpstreams(c *core, refiller *refill.Refiller, metrics prometheus.Registerer) (*upstream.Upstreams, capability, error) {
	cache, err := upstream.Open(upstream.Config{
		Store: c.store, Blobs: c.blobs, Peers: c.peers, Guard: c.guard, Paces: &c.paces, Passwords: c.passwordFolder(), Metrics: metrics, Log: c.component("upstream"),
		OnPanic: c.reportPanics("upstreams"), Dir: filepath.Join(c.folder.Path, arrivingDir), Room: c.spoolBytes,
	})
	if err != nil {
		return nil, capability{}, err
	}
	refiller.Add(refill.Source{Name: refill.Upstreams, Copy: refiller.ByRepository(cache.OpenBlob).Copy})
	return cache, capability{
		rpc:     func(server *grpc.Server) { cache.Register(server) },
		gateway: func(cfg *gateway.Config) { cfg.Upstreams = cache },
		close:   cache.Close,
		routes:  func(a *api.API) { upstreams.Register(a, cache, &c.trail) },
		metrics: []prometheus.Collector{cache},
		manual:  "docs/upstreams.md#when-something-fails",
		problems: func(ctx context.Context) (problems, notes []string, err error) {
			problems, notes = cache.Problems(ctx)
			return problems, notes, nil
		},
		restorers: map[string]restorer{metadata.DefinesUpstream: restoreWith(c.store, restoreUpstream)},
	}, nil
}

// restoreUpstream adds an upstream. The cluster's default upstream stays the default.
func restoreUpstream(ctx context.Context, store *metadata.Store, restored *atoll.Upstream) error {
	restored.Revision = 0
	restored.Default = restored.GetDefault() && !slices.ContainsFunc(store.LocalUpstreams(), (*atoll.Upstream).GetDefault)
	return store.PutUpstream(ctx, restored)
}

// sightingCapability notices what upstreams and the sources of mirrors withdraw.
func sightingCapability(c *core, cache *upstream.Upstreams) capability {
	count := func(out scrape.Output) {
		_, images, _ := cache.Withdrawals() // A damaged state ends the node.
		out.Gauge("atoll_images_withdrawn_soon", "Served images that a source with a minimum age withdrew soon, and that nobody has ruled on.").
			Set(float64(images))
	}
	return capability{
		lead:      []func(context.Context){c.whilePrimary(cache.Watch)},
		metrics:   []prometheus.Collector{scrape.Func(count)},
		manual:    "docs/hijacks.md#withdrawn-images",
		problems:  cache.WithdrawalLines,
		restorers: map[string]restorer{metadata.DefinesSightings: restoreWith(c.store, restoreSightings)},
	}
}

func restoreSightings(ctx context.Context, store *metadata.Store, batch *atoll.NoteSightings) error {
	return store.AsRestore().NoteSightings(ctx, batch)
}
