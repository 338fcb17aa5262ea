// Package permissions is the part of the API that says who may do what: in a repository, as the caller, and by which groups. It changes
// nothing.
package permissions

import (
	"fmt"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
)

type routes struct {
	People
	api *api.API
}

// The routes about permissions.
var (
	GetAccess = api.Op[GetAccessInput, Access]{ID: "getAccess", Method: "GET", Path: "/access", Needs: api.NeedsAdmin,
		On: api.InHandler("repository"), Summary: "Who may do what in a repository or a project that you administer, and why."}
	GetOwnPermissions = api.Op[api.None, OwnPermissions]{ID: "getOwnPermissions", Method: "GET", Path: "/me/permissions",
		Needs: api.NeedsLogin, Summary: "Who you are, your projects, and the rules that apply to you."}
	ListGroups = api.Op[api.Page, api.List[Group]]{ID: "listGroups", Method: "GET", Path: "/groups", Needs: api.NeedsOperate,
		Summary: "The groups that somebody is in, or that the policy or a project names, by name."}
)

// Register adds the routes to the API.
func Register(a *api.API, people People) {
	r := &routes{people, a}
	g := api.Group{API: a}
	GetAccess.HandlePointer(g, r.access)
	GetOwnPermissions.HandlePointer(g, r.whoami)
	ListGroups.Handle(g, r.groups)
}

// AccessGrant is one reason why somebody has permissions.
type AccessGrant struct {
	Subject      string `json:"subject" doc:"Whom it is for, such as group:payments."`
	Rights       string `json:"rights"`
	Repositories string `json:"repositories" doc:"The pattern by which it holds here."`
	Partly       bool   `json:"partly,omitempty" doc:"It holds in some of the repositories that you have asked about."`
	Rule         int    `json:"rule,omitempty" doc:"The number of a rule of the policy, from 1."`
	Role         string `json:"role,omitempty" doc:"The role of a member of the project."`
	Visibility   string `json:"visibility,omitempty" doc:"The project's visibility, if that is the reason."`
	Own          bool   `json:"own,omitempty" doc:"It is a robot's own rule."`
}

func grantsOf(reasons []policy.Reason) []AccessGrant {
	grants := make([]AccessGrant, len(reasons))
	for i, r := range reasons {
		grants[i] = AccessGrant{
			Subject: r.Subject, Rights: r.Rights.String(), Repositories: r.Repositories, Partly: r.Partly,
			Rule: r.Rule, Role: r.Role, Visibility: r.Visibility, Own: r.Rule == 0 && r.Project == "",
		}
	}
	return grants
}

// Origin says in a few words where the grant is from.
func (g AccessGrant) Origin() string {
	switch {
	case g.Role != "":
		return "role " + g.Role
	case g.Visibility != "":
		return g.Visibility + " project"
	case g.Own:
		return "own rule"
	}
	return fmt.Sprintf("rule %d", g.Rule)
}

// ProjectRole is a role that somebody has in a project.
type ProjectRole struct {
	Project string `json:"project"`
	Role    string `json:"role" doc:"The highest one."`
	Subject string `json:"subject" doc:"The member by which they have it: their name, or one of their groups."`
}

// RolesOf returns the roles of a subject, by project.
func RolesOf(rules *policy.Compiled, who policy.Subject) []ProjectRole {
	roles := []ProjectRole{}
	for _, m := range rules.Memberships(who) {
		roles = append(roles, ProjectRole{m.Project.Name, policy.RoleName(m.Role), m.Subject})
	}
	return roles
}
