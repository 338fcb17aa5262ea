package node

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/recovery/refill"
	atoll "github.com/atollregistry/atoll/proto"
)

func (c *core) mirrors() *mirror.Mirrors {
	return &mirror.Mirrors{
		Store: c.store, Registry: &c.untraced, Node: c.self.Name, Guard: c.guard, Paces: &c.paces, Passwords: c.passwordFolder(), Log: c.component("mirror"),
	}
}

func mirrorCapability(c *core, refiller *refill.Refiller) capability {
	all := c.mirrors()
	refiller.Add(refill.Source{Name: refill.Mirrors, Copy: refiller.ByRepository(all.OpenBlob).Copy})
	return capability{
		routes:  func(a *api.API) { mirrors.Register(a, all, &c.trail) },
		metrics: []prometheus.Collector{all},
		manual:  "docs/mirrors.md#when-something-fails",
		problems: func(context.Context) (problems, notes []string, err error) {
			return mirror.Problems(c.store, time.Now())
		},
		lead:      []func(context.Context){c.whilePrimary(all.Lead)},
		restorers: map[string]restorer{metadata.DefinesMirror: restoreWith(c.store, restoreMirror)},
	}
}

func restoreMirror(ctx context.Context, store *metadata.Store, put *atoll.PutMirror) error {
	if put.Mirror == nil {
		return fmt.Errorf("%w: the backup's record has no mirror", metadata.ErrInvalid)
	}
	put.Mirror.Revision = 0
	metadata.PauseOutdated(put.GetMirror())
	return store.PutMirror(ctx, put)
}
