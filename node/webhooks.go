package node

import (
	"context"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
	"github.com/atollregistry/atoll/gateway/webhook"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

func openWebhooks(c *core, feed *events.Events, public *url.URL, status webhook.ProblemSource) (*webhook.Webhooks, capability) {
	cfg := webhook.Config{Store: c.store, Changes: feed.Changes, Registry: c.self.RegistryUrl, Log: c.component("webhook")}
	if public != nil {
		cfg.Registry = public.String()
	}
	cfg.Guard.Own = c.guard.Own
	cfg.Guard.Network = c.network
	hooks := webhook.New(cfg)
	return hooks, capability{
		gateway: func(cfg *gateway.Config) { cfg.PullEvents = hooks },
		routes:  func(a *api.API) { webhooks.Register(a, hooks, &c.trail) },
		metrics: []prometheus.Collector{hooks},
		manual:  "docs/webhooks.md#when-the-endpoint-fails",
		problems: func(context.Context) (problems, notes []string, err error) {
			return webhook.Problems(c.store, time.Now())
		},
		serve: hooks.SendPulls,
		work: func(ctx context.Context) error {
			hooks.SendProblems(ctx, status)
			return nil
		},
		lead:      []func(context.Context){while(c.hasOwnEvents, c.store.SiteChanged, hooks.Lead)},
		restorers: map[string]restorer{metadata.DefinesWebhook: restoreWith(c.store, restoreWebhook)},
	}
}

func restoreWebhook(ctx context.Context, store *metadata.Store, hook *atoll.Webhook) error {
	hook.Revision = 0
	metadata.PauseOutdated(hook)
	return store.AsRestore().PutWebhook(metadata.WithAccount(ctx, hook.GetAccount()), &atoll.PutWebhook{Webhook: hook})
}
