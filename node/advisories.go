package node

import (
	"context"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/findings"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// advisoriesDir is the folder in the data folder for the temporary files of feeds.
const advisoriesDir = "advisories"

// openFindings comes before the gateway, whose gates ask for findings.
func (p *parts) openFindings() {
	p.findings = findings.New(findings.Config{
		Store: p.store, Blobs: p.blobs, Inventory: p.inventory, Verifier: p.verifier,
		Dir: filepath.Join(p.folder.Path, advisoriesDir), Room: p.spareBytes, Now: p.now, Log: p.component("advisories"),
	})
}

func (p *parts) advisoryCapability(operations *operator.Operations) capability {
	f := p.findings
	f.Registry, f.Guard = p.untraced, p.guard
	return capability{
		routes:   func(a *api.API) { f.Register(a, operations) },
		metrics:  []prometheus.Collector{f},
		problems: f.Problems,
		work:     f.Survey,
		lead:     []func(context.Context){f.Refresh, f.Announce, f.Tidy},
		restores: metadata.DefinesFeed, restore: p.restoreFeed,
	}
}

// restoreFeed activates a backup's feed, whose manifest comes later with the images.
func (p *parts) restoreFeed(ctx context.Context, record []byte) error {
	feed := &atoll.AdvisoryFeed{}
	if err := decodeDefinition(record, feed); err != nil {
		return err
	}
	return p.store.ActivateFeed(ctx, &atoll.ActivateFeed{Feed: feed, Restored: true})
}
