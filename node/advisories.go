package node

import (
	"context"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/security/findings"
	"github.com/atollregistry/atoll/node/security/inventory"
	"github.com/atollregistry/atoll/node/security/signers"
	atoll "github.com/atollregistry/atoll/proto"
)

// advisoriesDir is the folder in the data folder for the temporary files of feeds.
const advisoriesDir = "advisories"

func openAdvisories(c *core, layers *inventory.Inventory, verifier *signers.Verifier, operations *operator.Operations) (*findings.Finder, capability) {
	finder := findings.New(findings.Config{
		Store: c.store, Blobs: c.blobs, Inventory: layers, Verifier: verifier,
		Dir: filepath.Join(c.folder.Path, advisoriesDir), Room: c.spareBytes, Now: c.now, Log: c.component("advisories"),
	})
	finder.Registry = &c.untraced
	finder.Guard = c.guard
	return finder, capability{
		routes:    func(a *api.API) { finder.Register(a, operations) },
		metrics:   []prometheus.Collector{scrape.Func(finder.Export)},
		manual:    "docs/vulnerabilities.md#when-the-feed-is-old",
		problems:  finder.Problems,
		work:      finder.Survey,
		lead:      []func(context.Context){c.whileTakingImages(finder.Refresh), c.whilePrimary(finder.Announce), c.whileTakingImages(finder.Tidy)},
		restorers: map[string]restorer{metadata.DefinesFeed: restoreWith(c.store, restoreFeed)},
	}
}

// restoreFeed activates a backup's feed, whose manifest comes later with the images.
func restoreFeed(ctx context.Context, store *metadata.Store, feed *atoll.AdvisoryFeed) error {
	return store.ActivateFeed(ctx, &atoll.ActivateFeed{Feed: feed, Restored: true})
}
