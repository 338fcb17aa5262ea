package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/internal/troubles"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

func (p *parts) projectCapability(operations *operator.Operations) capability {
	finder := troubles.New(p.store)
	return capability{
		routes: func(a *api.API) {
			projects.Register(a, projects.Config{
				Store: p.store, Trail: &operations.Trail, Troubles: finder.Of, Doubt: operations.DoubtMembers, DoubtRules: operations.DoubtProjectRules,
				Stops: func(ctx context.Context, next *atoll.Project) ([]string, error) {
					return p.keeper.Stops(ctx, nil, next)
				},
				LacksAccount: operations.LacksAccount,
			})
		},
		metrics:  []prometheus.Collector{finder},
		problems: func(context.Context) (problems, notes []string, err error) { return nil, finder.Notes(), nil },
		restores: metadata.DefinesProject, restore: p.restoreProject,
	}
}

func (p *parts) restoreProject(ctx context.Context, record []byte) error {
	project := &atoll.Project{}
	if err := decodeDefinition(record, project); err != nil {
		return err
	}
	return p.store.RestoreProject(ctx, project)
}
