package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/retention/troubles"
	"github.com/atollregistry/atoll/node/security/gates"
	atoll "github.com/atollregistry/atoll/proto"
)

func projectCapability(c *core, keeper *gates.Keeper, operations *operator.Operations) capability {
	finder := troubles.New(c.store)
	return capability{
		routes: func(a *api.API) {
			projects.Register(a, projects.Config{
				Store: c.store, Trail: &c.trail, Troubles: finder.Of, Doubt: operations.DoubtMembers, DoubtRules: operations.DoubtProjectRules,
				Previewer:    keeper,
				LacksAccount: operations.LacksAccount,
			})
		},
		metrics: []prometheus.Collector{scrape.Func(finder.Export)},
		problems: func(context.Context) (problems, notes []string, err error) {
			return nil, append(c.store.LocalPolicy().PrivacyNotes(c.store.Level() >= metadata.PrivacyLevel), finder.Notes()...), nil
		},
		restorers: map[string]restorer{metadata.DefinesProject: restoreWith(c.store, restoreProject)},
	}
}

func restoreProject(ctx context.Context, store *metadata.Store, project *atoll.Project) error {
	return store.RestoreProject(ctx, project)
}
