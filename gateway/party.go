package gateway

import (
	"cmp"
	"context"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata/policy"
)

// withParty returns a context whose work counts for the share of who has sent a request. Whoever can make more of themselves has one
// share for all: the robots of a project, the workloads of a team, and anonymous clients that push or pull.
func (g *gateway) withParty(ctx context.Context, x *exchange) context.Context {
	if x.operation == opBase || x.operation == opRoot { // They use no pool.
		return ctx
	}
	party := share.Party{Project: policy.ProjectName(x.repository), Pressure: g.cfg.Pressure}
	switch who := x.who; {
	case who.Method == login.MethodOperator:
		party.Name = who.Name()
		party.Account = who.Name()
		party.Operator = who.Duty == ""
	case who.Subject.Project != "":
		party.Name = "project " + who.Subject.Project
		party.Account = who.Name()
	case who.Subject.Workload && len(who.Subject.Groups) > 0:
		party.Name = g.teamOf(who.Subject, x.repository)
		party.Account = who.Name()
	case who.Presented && who.Subject.Kind != policy.Anonymous:
		party.Name = who.Name()
		party.Account = who.Name()
		party.Operator = g.auth != nil && g.auth.Accounts.LocalPolicy().Operates(who.Subject)
	case x.repository == "":
		party.Name = "address " + limit.Prefix(x.origin.Client).Addr().String()
	case g.auth == nil: // Only their repositories tell teams apart.
		party.Name = "project " + party.Project
	default:
		party.Name = cmp.Or(redirect.SignedParty(g.metadata, x.query), "anonymous")
		party.Account = party.Name
	}
	if party.Account != "" {
		x.party = party.Name
	}
	return share.WithParty(ctx, party)
}

// teamOf returns the share of a workload: that of the project in which it may push, or else that of its namespace or of the path at the
// top. A team can make any number of repositories and subgroups below that.
func (g *gateway) teamOf(workload policy.Subject, repository string) string {
	rules := g.auth.Accounts.LocalPolicy()
	if project := rules.Project(repository); project != nil && rules.Rights(workload, repository).Has(policy.Push) {
		return "project " + policy.ProjectName(repository)
	}
	team := workload.Groups[0]
	for _, group := range workload.Groups {
		if strings.HasPrefix(team, group+"/") {
			team = group
		}
	}
	return "group:" + team
}
