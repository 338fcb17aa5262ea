package check

import (
	"context"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// tryNodes connects to every node that pulls may be redirected to. A pull meets only the home of its blob.
func (v *visit) tryNodes(ctx context.Context) []Step {
	nodes, err := v.listTargets(ctx)
	if err != nil {
		return []Step{v.stepOf(ctx, "", "node", "", diagnosis.NotChecked("other nodes may get redirects too: "+outbound.Cause(err)))}
	}
	steps := make([]Step, len(nodes))
	var group errgroup.Group
	group.SetLimit(parallel)
	for i, node := range nodes {
		group.Go(func() error {
			steps[i] = v.stepOf(ctx, "", "node", "it answers", v.reach(ctx, node.Redirect))
			steps[i].Detail = node.ID + " at " + node.Redirect + ": " + steps[i].Detail
			return nil
		})
	}
	_ = group.Wait() // The steps have the errors.
	return steps
}

func (v *visit) listTargets(ctx context.Context) ([]cluster.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client, err := outbound.New(v.config())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if me, err := access.GetMe.Call(ctx, apiOf(client), api.None{}); err != nil || !me.Operates {
		return nil, diagnosis.NotChecked("listing them takes the API and an operator's login")
	}
	status, err := cluster.GetStatus.Call(ctx, apiOf(client), cluster.Quickly{Quick: true})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(status.Nodes, func(node cluster.NodeStatus) bool {
		away := node.State == cluster.StateUnreachable || node.State == cluster.StateDown
		return away || node.SetAside || !strings.HasPrefix(node.Redirect, v.registry.Scheme+"://")
	}), nil
}

// reach tries a node without a login, as a redirected engine does.
func (v *visit) reach(ctx context.Context, url string) error {
	node := &visit{check: v.check}
	client, err := outbound.New(outbound.Config{URL: url, CA: v.ca, Agent: pullAgent, OnResponse: node.see})
	if err != nil {
		return err
	}
	defer client.Close()
	if found := diagnosis.Begin(ctx, client, "", "").End(); !found.OK {
		return found.Steps[len(found.Steps)-1].Err()
	}
	for _, engine := range v.engines {
		for _, target := range node.chains {
			if err := v.judgeTarget(engine, target); errors.As(err, new(advised)) {
				return err
			}
		}
	}
	return nil
}
