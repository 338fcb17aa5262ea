// Package projects is the part of the API that manages projects, their members and their rules. To somebody without a right in a
// project, every route answers as if it did not exist. They can learn only that its name is taken.
package projects

import (
	"context"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail api.Trail

// Config is what the routes need.
type Config struct {
	Store *metadata.Store
	Trail Trail
	// Troubles returns what a project's owners should mend, such as a webhook that fails.
	Troubles func(project string) []string
	// Doubt returns why new members may be typos.
	Doubt func(ctx context.Context, subjects []string) []string
	// LacksAccount reports whether a member is a user or robot that would need an account, and has none. It may be nil.
	LacksAccount func(subject string) bool
	// DoubtRules returns warnings about patterns in a project's rules that protect less than their author probably thinks.
	DoubtRules func(ctx context.Context, project string, rules *proto.Policy) ([]string, error)
	// Previewer says which images a change stops or opens. It may be nil.
	Previewer gates.Previewer
}

type routes struct {
	Config
	api *api.API
}

// Named has a request name a project.
type Named struct {
	Name string `path:"name" maxLength:"255"`
}

// Trial has a request say that it is only to be checked.
type Trial struct {
	DryRun bool `query:"dry_run" doc:"Say what would change, and change nothing."`
}

// The routes about projects.
var (
	ListProjects = api.Op[ListProjectsInput, ProjectList]{ID: "listProjects", Method: "GET", Path: "/projects", Needs: api.NeedsRights,
		On: api.Filtered(""), Summary: "The projects in which you have a permission, by name."}
	AddProject = api.Op[AddProjectInput, ProjectAnswer]{ID: "addProject", Method: "POST", Path: "/projects", Needs: api.NeedsLogin,
		On: creator.And(api.InHandler("name")), Audit: "project add", Summary: "Add a project. Users may if the setting projects.self-service says so."}
	GetProject = api.Op[Named, Project]{ID: "getProject", Method: "GET", Path: "/projects/{name}", Needs: api.NeedsRights, On: Known("name"),
		Summary: "A project, as far as you may know it."}
	ChangeProject = api.Op[ChangeProjectInput, ProjectAnswer]{ID: "changeProject", Method: "PATCH", Path: "/projects/{name}",
		Needs: api.NeedsAdmin, On: Owner("name"), Audit: "project change",
		Summary: "Change the given settings of a project, its rules, or all of its members."}
	RemoveProject = api.Op[RemoveProjectInput, ProjectRemoval]{ID: "removeProject", Method: "DELETE", Path: "/projects/{name}",
		Needs: api.NeedsAdmin, On: Owner("name"), Audit: "project remove",
		Summary: "Remove a project with its robots and webhooks. No image is deleted."}
	ListMembers = api.Op[ListMembersInput, api.List[Member]]{ID: "listMembers", Method: "GET", Path: "/projects/{name}/members",
		Needs: api.NeedsLogin, On: api.Require("name", insider), Summary: "The members of a project, by subject."}
	PutMember = api.Op[PutMemberInput, ProjectAnswer]{ID: "putMember", Method: "POST", Path: "/projects/{name}/members",
		Needs: api.NeedsAdmin, On: Owner("name"), Audit: "project member add", Summary: "Add a member to a project, or give one another role."}
	RemoveMember = api.Op[RemoveMemberInput, ProjectAnswer]{ID: "removeMember", Method: "DELETE", Path: "/projects/{name}/members",
		Needs: api.NeedsLogin, On: api.InHandler("name"), Audit: "project member remove",
		Summary: "Remove a member from a project. Members can remove themselves."}
)

// Register adds the routes to the API.
func Register(a *api.API, cfg Config) {
	r := &routes{cfg, a}
	g := api.Group{API: a, Trail: cfg.Trail, Store: cfg.Store}
	ListProjects.Handle(g, r.list)
	AddProject.HandlePointer(g, r.add)
	GetProject.HandlePointer(g, r.show)
	ChangeProject.HandlePointer(g, r.change)
	RemoveProject.HandlePointer(g, r.remove)
	ListMembers.Handle(g, r.listMembers)
	PutMember.HandlePointer(g, r.putMember)
	RemoveMember.HandlePointer(g, r.removeMember)
}

// Known requires that the caller knows of the project that a parameter names. To others it does not exist.
func Known(parameter string) api.Requirements {
	return api.Require(parameter, func(ctx context.Context, g api.Group, name string) error {
		_, _, err := routesOf(g).find(ctx, name)
		return err
	})
}

// insider requires that the caller is a member of the project, or an operator.
func insider(ctx context.Context, g api.Group, name string) error {
	_, caller, err := routesOf(g).find(ctx, name)
	if err == nil && !caller.inside {
		return api.Denied("only the members of project %s and operators see who its members are", name)
	}
	return err
}

// Owner requires that the caller owns the project that a parameter names, or is an operator. A handler that edits the project's record
// checks again with the revision that it edits, since the caller may lose the role meanwhile.
func Owner(parameter string) api.Requirements {
	check := func(ctx context.Context, g api.Group, name string) error {
		return g.Store.EditProject(ctx, name, func(rules *policy.Compiled, unchanged *proto.Project) (metadata.ProjectEdit, error) {
			return metadata.ProjectEdit{Next: unchanged}, routesOf(g).standingIn(ctx, rules, name).checkOwner(name)
		})
	}
	return api.Requirements{{Parameter: parameter, Check: check, RecordsRefusal: true}}
}

func routesOf(g api.Group) *routes { return &routes{Config{Store: g.Store}, g.API} }

// standing is what the caller is to a project.
type standing struct {
	operates bool
	// owns includes operators. Insiders are owners and members: they see the members and the rules.
	knows, inside, owns bool
	role                proto.Role
}

// standingIn judges the caller by a policy. They know of no project that does not exist.
func (r *routes) standingIn(ctx context.Context, rules *policy.Compiled, name string) standing {
	p := rules.Project(name)
	if p == nil || p.Name != name {
		return standing{operates: r.api.Operates(ctx)}
	}
	s := r.standingOf(ctx, rules, p)
	s.knows = s.inside || r.api.Open() || rules.Known(api.CallerOf(ctx).Subject)(p)
	return s
}

// standingOf is standingIn for a project that the caller is known to know of.
func (r *routes) standingOf(ctx context.Context, rules *policy.Compiled, p *policy.Project) standing {
	who := api.CallerOf(ctx).Subject
	s := standing{operates: r.api.Operates(ctx), knows: true}
	if !r.api.Open() {
		s.role, s.owns = p.Role(who), rules.Owns(who, p.Name)
	}
	s.owns = s.owns || s.operates
	s.inside = s.owns || s.role != proto.Role_ROLE_UNSPECIFIED
	return s
}

// checkOwner refuses a caller who does not manage the project.
func (s standing) checkOwner(name string) error {
	switch {
	case !s.knows:
		return errUnknown(name)
	case !s.owns:
		return api.Denied("only the owners of project %s and operators can change it: ask one of them", name)
	}
	return nil
}

func errUnknown(name string) error {
	return &api.Error{Status: http.StatusNotFound, Code: "project_unknown",
		Message: fmt.Sprintf("there is no project %.80q in which you have a permission: 'atoll project list' shows yours", name)}
}

func conflict(code, format string, args ...any) error {
	return &api.Error{Status: http.StatusConflict, Code: code, Message: fmt.Sprintf(format, args...)}
}

// find returns a project that the caller knows of.
func (r *routes) find(ctx context.Context, name string) (*proto.Project, standing, error) {
	if err := r.Store.CatchUpForNames(ctx); err != nil {
		return nil, standing{}, err
	}
	return r.findLocal(ctx, name)
}

// findLocal is find for a handler whose requirement has caught up already.
func (r *routes) findLocal(ctx context.Context, name string) (*proto.Project, standing, error) {
	s := r.standingIn(ctx, r.Store.LocalPolicy(), name)
	if !s.knows {
		return nil, s, errUnknown(name)
	}
	record, err := r.Store.LocalProject(name)
	if err == nil && record == nil {
		err = errUnknown(name)
	}
	return record, s, err
}
