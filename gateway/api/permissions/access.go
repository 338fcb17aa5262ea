package permissions

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Access says who may do what in a repository or a project.
type Access struct {
	Repositories string         `json:"repositories" doc:"What the answer is about: a repository, or PROJECT/**."`
	Project      string         `json:"project,omitempty"`
	Visibility   string         `json:"visibility,omitempty" doc:"The project's, as it is in force."`
	Grants       []AccessGrant  `json:"grants" doc:"What the policy and the project give, to whomever."`
	Holders      []AccessHolder `json:"holders" doc:"One page of the known users and robots that have more than a grant for anonymous or authenticated, by subject."`
	Next         string         `json:"next,omitempty" doc:"What to give as after to get the next page of holders. Absent on the last page."`
	Outlets      []AccessOutlet `json:"outlets" doc:"The webhooks and mirrors that carry events or images out of the cluster."`
	Notes        []string       `json:"notes" doc:"Who else has access, and can't be listed."`
}

// AccessHolder is a user or robot with permissions.
type AccessHolder struct {
	Subject   string        `json:"subject"`
	Source    string        `json:"source" enum:"account,password file,last login" doc:"What the name and the groups are from."`
	LastLogin time.Time     `json:"last_login,omitzero" doc:"When that login was recorded."`
	Disabled  bool          `json:"disabled,omitempty" doc:"The account can't log in, and has these permissions once it is enabled."`
	Rights    string        `json:"rights" doc:"What they may do in all of the repositories."`
	Partly    string        `json:"partly,omitempty" doc:"What else they may do in some of them."`
	Operates  bool          `json:"operates,omitempty" doc:"They operate the cluster, so they can give themselves any permission."`
	Grants    []AccessGrant `json:"grants"`
}

// May says in words what the holder may do.
func (h AccessHolder) May() string {
	var parts []string
	if h.Rights != policy.Rights(0).String() {
		parts = append(parts, h.Rights)
	}
	if h.Partly != "" {
		parts = append(parts, "partly "+h.Partly)
	}
	if h.Operates {
		parts = append(parts, "operate")
	}
	return strings.Join(parts, "; ")
}

// Why says in words where the holder's permissions are from.
func (h AccessHolder) Why() string {
	parts := make([]string, len(h.Grants))
	for i, grant := range h.Grants {
		parts[i] = grant.Origin()
		if grant.Visibility == "" && !strings.EqualFold(grant.Subject, h.Subject) {
			parts[i] += " as " + grant.Subject
		}
		if grant.Partly {
			parts[i] += " in " + grant.Repositories
		}
	}
	return strings.Join(parts, "; ")
}

// GetAccessInput is the input of GetAccess.
type GetAccessInput struct {
	Repository string `query:"repository" required:"true" maxLength:"1024" doc:"A repository, an image, the name of a project, or PROJECT/**."`
	api.Page
}

func (r *routes) access(ctx context.Context, in *GetAccessInput) (*Access, error) {
	name, err := r.api.ResolveName(ctx, r.Store, in.Repository, reference.ToLook)
	if err != nil {
		return nil, err
	}
	asked, err := parseScope(name)
	if err != nil {
		return nil, api.Invalid("%v", err)
	}
	if err := r.Store.CatchUpForNames(ctx); err != nil {
		return nil, err
	}
	rules := r.Store.LocalPolicy()
	scope, err := r.permittedScope(ctx, rules, asked)
	if err != nil {
		return nil, err
	}
	survey := rules.Survey(scope)
	answer := &Access{Repositories: scope.String(), Grants: grantsOf(survey.Reasons()), Outlets: Outlets(ctx, r.api, r.Store, rules, scope), Notes: r.notes()}
	answer.Notes = append(answer.Notes, name.Warnings...)
	if p := rules.Project(scope.Name); p != nil {
		answer.Project, answer.Visibility = p.Name, policy.VisibilityName(rules.Visibility(p))
	}
	answer.Holders, answer.Next, err = r.holders(survey, in.Page)
	return answer, err
}

// parseScope reads a repository, an image, or PROJECT/**.
func parseScope(resolved api.ResolvedName) (policy.Scope, error) {
	text := resolved.Name
	if !strings.Contains(text, "*") {
		image, err := resolved.Image()
		return policy.Scope{Name: image.Repository}, err
	}
	name, tree := strings.CutSuffix(text, "/**")
	if !tree || policy.CheckProjectName(name) != nil {
		return policy.Scope{}, fmt.Errorf("access can't be listed for the pattern %.80q: name one repository, as in team/app, or a project, as in team/**", text)
	}
	return policy.Scope{Name: name, Tree: true}, nil
}

// permittedScope returns what the caller gets an answer about. A project's name stands for the whole project, except to somebody who
// administers only the repository of that name. The refusal does not depend on what exists.
func (r *routes) permittedScope(ctx context.Context, rules *policy.Compiled, asked policy.Scope) (policy.Scope, error) {
	who, scopes := api.CallerOf(ctx), []policy.Scope{asked}
	if p := rules.Project(asked.Name); p != nil && p.Name == asked.Name {
		scopes = []policy.Scope{{Name: p.Name, Tree: true}, asked}
	}
	for _, scope := range scopes {
		if r.api.Operates(ctx) || rules.Survey(scope).AdministeredBy(who.Subject) {
			return scope, nil
		}
	}
	return asked, &api.Error{Status: http.StatusForbidden, Code: "denied", Message: who.Explained(fmt.Sprintf(
		"%s may not see who has access to %s: ask an operator, an owner of its project, or somebody with the admin permission there", who.Name(), asked))}
}

// holders returns a page of them. It leaves out those who have only what every user has: owners must not get a list of all accounts.
func (r *routes) holders(survey *policy.Survey, page api.Page) (holders []AccessHolder, next string, err error) {
	holders = []AccessHolder{}
	err = r.each(func(who person) {
		if who.String() <= page.After {
			return
		}
		has := survey.Of(who.Subject)
		if !slices.ContainsFunc(has.Reasons, func(reason policy.Reason) bool { return !reason.IsGeneral() }) {
			return
		}
		holder := AccessHolder{
			Subject: who.String(), Source: who.source, LastLogin: who.lastLogin, Disabled: who.disabled,
			Rights: (has.Rights & policy.All).String(), Operates: has.Rights.Has(policy.Operate), Grants: grantsOf(has.Reasons),
		}
		if has.Partly != 0 {
			holder.Partly = has.Partly.String()
		}
		holders = append(holders, holder)
	})
	slices.SortFunc(holders, func(a, b AccessHolder) int { return strings.Compare(a.Subject, b.Subject) })
	if len(holders) > page.Limit {
		holders, next = holders[:page.Limit], holders[page.Limit-1].Subject
	}
	return holders, next, err
}

// notes say who has access without being listed.
func (r *routes) notes() (notes []string) {
	if r.api.Open() {
		notes = append(notes, "nobody logs in here (auth.enabled is false), so everybody may do everything")
	}
	if len(r.Store.LocalIssuers()) > 0 {
		notes = append(notes, "pods and pipelines are not listed one by one: see the rules and members that name them")
	}
	if len(r.Prefixes) > 0 {
		notes = append(notes, fmt.Sprintf("users of an issuer or a directory are listed if a login is on record from the last %d days, with the groups that it had", recordDays))
	}
	return append(notes, "whoever can open a node's socket or read a backup has access to all images")
}
