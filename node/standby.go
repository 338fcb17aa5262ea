package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/push"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/keys/registryca"
	"github.com/atollregistry/atoll/node/recovery/refill"
	"github.com/atollregistry/atoll/node/standby"
	atoll "github.com/atollregistry/atoll/proto"
)

// siteStall is how long another site may be silent within a blob.
const siteStall = 10 * time.Second

// standbyCapability follows a primary, and serves standbys. issuer is nil unless registry.tls.issue is set.
func standbyCapability(c *core, refiller *refill.Refiller, issuer *registryca.Issuer, levels *upgrade.StandbyLevels) capability {
	guard := &outbound.Guard{Own: c.guard.Own, Network: c.network} // The registry's public name may lead to either site.
	site := &standby.Site{
		Store: c.store, Blobs: newSiteBlobs(c), Logins: c.cfg.Auth.Enabled, Log: c.component("standby"),
		NodeURL: cmp.Or(c.self.GetRedirectUrl(), c.self.GetRegistryUrl()),
		Connect: func(url, ca string) (*http.Client, error) {
			return outbound.NewHTTPClient(outbound.Config{URL: url, CA: ca, Guard: guard, Stall: siteStall})
		},
		AdoptCA: func(ctx context.Context, ca *atoll.RegistryCertificate) error {
			if issuer == nil || len(ca.GetCa()) == 0 {
				return nil
			}
			return issuer.Follow(ctx, ca)
		},
		Audit: c.trail.Audit, Refills: refiller, NoteLevel: levels.Note,
	}
	refiller.Add(
		refill.Source{Name: refill.Primary, IsAsked: func() bool { return c.store.LocalSite().GetRole() == atoll.SiteRole_SITE_ROLE_STANDBY }},
		refill.Source{Name: refill.Standbys, IsAsked: func() bool { return c.store.IsPrimary() && len(c.store.LocalStandbyReports()) > 0 }},
	)
	c.store.ForwardUse(site.ForwardUse)
	return capability{
		routes:     func(a *api.API) { site.Register(api.Group{API: a, Trail: &c.trail}) },
		gateway:    func(cfg *gateway.Config) { cfg.RequirePrimary = c.store.RequireTakesImages },
		middleware: site.Serve,
		metrics:    []prometheus.Collector{scrape.Func(site.Export)},
		manual:     "docs/standby.md#when-something-fails",
		problems:   site.Problems,
		lead:       []func(context.Context){site.Lead},
		restorers:  map[string]restorer{metadata.DefinesStranded: restoreWith(c.store, restoreStranded)},
	}
}

func restoreStranded(ctx context.Context, store *metadata.Store, record *atoll.StrandedRecord) error {
	return store.PutStranded(ctx, &atoll.PutStranded{SiteRevision: store.LocalSite().GetRevision(), Records: []*atoll.StrandedRecord{record}})
}

// whilePrimary lets a duty rest while the cluster takes no writes.
func (c *core) whilePrimary(duty func(context.Context)) func(context.Context) {
	return while(c.store.IsPrimary, c.store.SiteChanged, duty)
}

// hasOwnEvents stays true after a planned switch, which may leave events to deliver.
func (c *core) hasOwnEvents() bool { return c.store.IsPrimary() || c.store.LocalSite().GetYielded() }

// while runs a duty whenever a condition holds. changed tells when to look again.
func while(holds func() bool, changed func() <-chan struct{}, duty func(context.Context)) func(context.Context) {
	wanted := func() map[bool]bool {
		runs := holds()
		return map[bool]bool{runs: runs}
	}
	return func(ctx context.Context) {
		loop.ForEach(ctx, changed, wanted, func(ctx context.Context, runs bool) {
			if runs {
				duty(ctx)
			}
		})
	}
}

// siteBlobs stores another site's blobs by the path of pushes. It implements standby.Blobs.
type siteBlobs struct {
	*blobstore.Store
	turns   *limit.Limiter
	buffers *sync.Pool
	log     zerolog.Logger
}

func newSiteBlobs(c *core) siteBlobs {
	turns := limit.New(standby.MaxDownloads, time.Minute, errors.New("too many blobs are being stored"), limit.Metrics{})
	buffers := &sync.Pool{New: func() any { return new(make([]byte, 256<<10)) }}
	return siteBlobs{c.blobs, turns, buffers, c.component("standby")}
}

func (b siteBlobs) WriteManifest(ctx context.Context, content []byte) ([]*atoll.Extent, error) {
	_, extents, _, err := b.Append(ctx, blobstore.Progress{UploadID: uuid.New().String()}, bytes.NewReader(content), nil)
	return extents, err
}

func (b siteBlobs) Write(ctx context.Context, records *metadata.Store, repository, digest string, content io.Reader) error {
	return push.NewReceiver(records, b.Store, b.turns, b.buffers, b.log).StoreBlob(ctx, repository, digest, content)
}
