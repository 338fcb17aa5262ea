package projects

import (
	"context"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/permissions"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// maxOutsiders bounds the names in one warning.
const maxOutsiders = 10

// outsiders warns of what still reaches into a project that has become private, and is no rule of the policy: the webhooks and robots of
// no project, mirrors and edges. Whoever has made them may have no permission there now.
func (r *routes) outsiders(ctx context.Context, before, after *proto.Project) (warnings []string) {
	const private = proto.Visibility_VISIBILITY_PRIVATE
	if r.api.Open() || after.GetVisibility() != private || before != nil && before.GetVisibility() == private {
		return nil
	}
	scope := policy.Scope{Name: after.GetName(), Tree: true}
	rules := r.Store.LocalPolicy()
	rules = rules.WithProjects(rules.Projects().With(policy.CompileProject(after))) // A dry run has not stored it.
	survey := rules.Survey(scope)
	var hooks, robots []string
	for _, hook := range r.Store.LocalWebhooks() {
		if hook.GetProject() == "" && len(survey.Reaching(hook.GetRepositories())) > 0 {
			hooks = append(hooks, hook.GetName())
		}
	}
	err := r.Store.VisitLocalAccounts(func(account *proto.Account) {
		if account.GetProject() == "" && policy.CompileOwn(account.GetRules()).Enters(scope.Name) {
			robots = append(robots, account.GetName())
		}
	})
	warn := func(what string, names []string) {
		which := fmt.Sprintf("%d in all", len(names))
		if r.api.Operates(ctx) && len(names) <= maxOutsiders {
			which = strings.Join(names, ", ")
		}
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf(`%s (%s), whoever has made them: 'atoll repository access "%s"' lists them, and an operator can remove them`, what, which, scope))
		}
	}
	warn("webhooks outside the project still get its events", hooks)
	warn("robots outside the project keep their own permissions in it", robots)
	if err != nil {
		warnings = append(warnings, fmt.Sprintf(`the robots could not be read: 'atoll repository access "%s"' shows which have permissions in the project`, scope))
	}
	return append(warnings, r.imageOutlets(ctx, rules, scope)...)
}

// imageOutlets warns of the mirrors and edges by which a private project's images leave the cluster.
func (r *routes) imageOutlets(ctx context.Context, rules *policy.Compiled, scope policy.Scope) (warnings []string) {
	for _, outlet := range permissions.Outlets(ctx, r.api, r.Store, rules, scope) {
		if outlet.Kind != "webhook" {
			warnings = append(warnings, fmt.Sprintf("although the project is private, %s: an operator can change that", outlet))
		}
	}
	return brief.List(warnings, maxOutsiders, "its images leave in %d more ways")
}
