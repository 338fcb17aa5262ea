package permissions

import (
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Group is a group that somebody is in, or that the policy or a project names.
type Group struct {
	Name     string   `json:"name"`
	External bool     `json:"external" doc:"It is from an issuer or the directory, so only members with a recorded login are known."`
	Members  int      `json:"members" doc:"How many accounts or recorded logins have it."`
	Rules    []int    `json:"rules" doc:"The rules of the policy that name it, also by a pattern."`
	Projects []string `json:"projects" doc:"The projects of which it is a member."`
	Warning  string   `json:"warning,omitempty" doc:"Why its name may be a typo."`
	Nearest  string   `json:"nearest,omitempty" doc:"With a warning: the group that may be meant."`
}

func (r *routes) groups(ctx context.Context, in *api.Page) (api.List[Group], error) {
	if err := r.Store.CatchUpForNames(ctx); err != nil {
		return api.List[Group]{}, err
	}
	groups, err := r.Groups()
	if err != nil {
		return api.List[Group]{}, err
	}
	groups.AddUses(r.Store.LocalPolicy())
	name := func(g *policy.Group) string { return g.Name }
	return api.PageOf(*in, groups.Sorted(), name, func(g *policy.Group) (Group, error) {
		shown := Group{Name: g.Name, External: policy.GroupPrefix(g.Name) != "", Members: g.Members, Rules: append([]int{}, g.Rules...), Projects: append([]string{}, g.Projects...)}
		switch {
		case r.Store.LocalIssuerOf(g.Name) != nil: // The logins of workloads are not recorded.
		case g.Members == 0:
			shown.Nearest = groups.Nearest(g.Name, func(other *policy.Group) bool { return other.Members > 0 })
			shown.Warning = r.EmptyGroup(g.Name, shown.Nearest)
		case !g.IsUsed() && !shown.External: // Nobody has typed the groups of a directory, and most of them are for other programs.
			shown.Nearest = groups.Nearest(g.Name, (*policy.Group).IsUsed)
			shown.Warning = UnusedGroup(g.Name, shown.Nearest)
		}
		return shown, nil
	})
}

// recordDays is how long a login is on record.
var recordDays = int(login.RecordLife.Hours() / 24)

// CanHave reports whether anybody can be in a group: its prefix, if it has one, is that of an issuer or the directory.
func (p People) CanHave(group string) bool {
	return policy.GroupPrefix(group) == "" || p.Store.LocalIssuerOf(group) != nil ||
		slices.ContainsFunc(p.Prefixes, func(prefix string) bool { return policy.GroupPrefix(prefix) == policy.GroupPrefix(group) })
}

// EmptyGroup says that nobody is known to be in a group. nearest is the one that may be meant; empty for none.
func (p People) EmptyGroup(name, nearest string) string {
	switch prefix := policy.GroupPrefix(name); {
	case prefix == "":
		return "nobody is in group:" + name + suggest(nearest)
	case !p.CanHave(name):
		return fmt.Sprintf("nobody can be in group:%s, since no issuer or directory has the prefix %q%s", name, prefix, suggest(nearest))
	}
	return fmt.Sprintf("nobody in group:%s has logged in during the last %d days%s", name, recordDays, suggest(nearest))
}

// UnusedGroup says that being in a group gives nothing. nearest is the one that may be meant; empty for none.
func UnusedGroup(name, nearest string) string {
	return "no rule or project names group:" + name + suggest(nearest)
}

func suggest(nearest string) string {
	if nearest == "" {
		return ": check the spelling"
	}
	return ": did you mean group:" + nearest + "?"
}
