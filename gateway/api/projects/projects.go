// Package projects is the part of the API that manages projects, their members and their rules. To somebody without a right in a
// project, every route answers as if it did not exist. They can learn only that its name is taken.
package projects

import (
	"context"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail interface {
	// CheckAudit fails while changes can't be recorded.
	CheckAudit() error
	RecordChange(ctx context.Context, event, object, change string, err error)
}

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
	// Stops returns a line for each image in use that the gates of another version of a project would stop; nil for none.
	Stops func(ctx context.Context, next *proto.Project) ([]string, error)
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

// Register adds the routes to the API.
func Register(a *api.API, cfg Config) {
	r := &routes{cfg, a}
	route := func(needs api.Need, id, method, path, summary string) api.Route {
		return api.Route{ID: id, Method: method, Path: "/projects" + path, Summary: summary, Needs: needs}
	}
	api.AddAnswer(a, route(api.NeedsRights, "listProjects", http.MethodGet, "", "The projects in which you have a permission, by name."), r.list)
	api.AddAnswer(a, route(api.NeedsLogin, "addProject", http.MethodPost, "", "Add a project. Users may if the setting projects.self-service says so."), r.add)
	api.AddAnswer(a, route(api.NeedsRights, "getProject", http.MethodGet, "/{name}", "A project, as far as you may know it."), r.show)
	api.AddAnswer(a, route(api.NeedsAdmin, "changeProject", http.MethodPatch, "/{name}", "Change the given settings of a project, its rules, or all of its members."), r.change)
	api.AddAnswer(a, route(api.NeedsAdmin, "removeProject", http.MethodDelete, "/{name}", "Remove a project with its robots and webhooks. No image is deleted."), r.remove)
	api.AddAnswer(a, route(api.NeedsLogin, "listMembers", http.MethodGet, "/{name}/members", "The members of a project, by subject."), r.listMembers)
	api.AddAnswer(a, route(api.NeedsAdmin, "putMember", http.MethodPost, "/{name}/members", "Add a member to a project, or give one another role."), r.putMember)
	api.AddAnswer(a, route(api.NeedsLogin, "removeMember", http.MethodDelete, "/{name}/members", "Remove a member from a project. Members can remove themselves."), r.removeMember)
}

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
		return denied("only the owners of project %s and operators can change it: ask one of them", name)
	}
	return nil
}

func errUnknown(name string) error {
	return &api.Error{Status: http.StatusNotFound, Code: "project_unknown",
		Message: fmt.Sprintf("there is no project %.80q in which you have a permission: 'atoll project list' shows yours", name)}
}

func denied(format string, args ...any) error {
	return &api.Error{Status: http.StatusForbidden, Code: "denied", Message: fmt.Sprintf(format, args...)}
}

func invalid(err error) error {
	return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: err.Error()}
}

func conflict(code, format string, args ...any) error {
	return &api.Error{Status: http.StatusConflict, Code: code, Message: fmt.Sprintf(format, args...)}
}

// find returns a project that the caller knows of.
func (r *routes) find(ctx context.Context, name string) (*proto.Project, standing, error) {
	if err := r.Store.CatchUpForNames(ctx); err != nil {
		return nil, standing{}, err
	}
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
