package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/issuerkeys"
	"github.com/atollregistry/atoll/node/apply"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/retention"
	atoll "github.com/atollregistry/atoll/proto"
)

// applyCapability dumps what is configured in the cluster, and applies such files.
func applyCapability(c *core, keeper *retention.Keeper, hooks *webhook.Webhooks, issuers *issuerkeys.Keeper, operations *operator.Operations) capability {
	engine := apply.New(apply.Config{
		Access: &operations.Access, Space: keeper, Issuers: issuers, Passwords: c.passwordFolder(),
		CheckWebhook:  func(hook *atoll.Webhook) error { return webhook.Check(hook, hooks.Guard) },
		CheckUpstream: func(u *atoll.Upstream) error { return upstream.Check(u, c.guard) },
		CheckMirror:   (&mirror.Mirrors{Guard: c.guard, Passwords: c.passwordFolder()}).Check,
	})
	return capability{
		routes:    engine.Register,
		metrics:   []prometheus.Collector{engine.Runs},
		restorers: map[string]restorer{metadata.DefinesProvenance: restoreWith(c.store, restoreProvenance)},
	}
}

func restoreProvenance(ctx context.Context, store *metadata.Store, command *atoll.PutProvenance) error {
	return store.PutProvenance(ctx, command.GetRecords())
}
