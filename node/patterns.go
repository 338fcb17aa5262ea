package node

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// maxIdlePatterns bounds the patterns that the status names.
	maxIdlePatterns = 10
	// patternTimeout is how long the status waits for the names of repositories, which need a quorum.
	patternTimeout = time.Second
)

// patternCapability names the stored patterns that cover nothing. They keep their meaning.
func patternCapability(c *core, a *api.API) capability {
	return capability{problems: func(ctx context.Context) (problems, notes []string, err error) {
		ctx, cancel := context.WithTimeout(ctx, patternTimeout)
		defer cancel()
		return nil, brief.List(idlePatterns(ctx, a, c.store), maxIdlePatterns, "%d more patterns match no repository"), nil
	}}
}

func idlePatterns(ctx context.Context, a *api.API, store *metadata.Store) (notes []string) {
	note := func(where string, doubts []string) {
		for _, doubt := range doubts {
			notes = append(notes, "in "+where+", "+doubt)
		}
	}
	if rules, err := store.Policy(ctx); err == nil {
		note("the policy", a.DoubtHosts(ctx, store, rules))
	}
	var ruled []*atoll.Project
	_ = store.VisitLocalProjects(func(project *atoll.Project) { // Other parts of the status name a state that can't be read.
		if project.GetRules() != nil {
			ruled = append(ruled, project)
		}
	})
	for _, project := range ruled {
		note("project "+project.GetName(), a.DoubtHosts(ctx, store, project.GetRules()))
	}
	for _, ruling := range store.LocalRulings().All() {
		note("ban or exception "+ruling.GetId(), a.DoubtPatterns(ctx, store, ruling.GetRepositories()))
	}
	for _, signer := range store.LocalSigners() {
		note("signer "+signer.GetName(), a.DoubtPatterns(ctx, store, signer.GetRepositories()...))
	}
	for _, hook := range store.LocalWebhooks() {
		note("webhook "+hook.GetName(), a.DoubtPatterns(ctx, store, hook.GetRepositories()...))
	}
	for _, group := range store.LocalEdgeGroups() {
		note("edge group "+group.GetName(), a.DoubtPatterns(ctx, store, group.GetOpen()...))
	}
	return notes
}
