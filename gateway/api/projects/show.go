package projects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// ProjectSummary is a project in a list.
type ProjectSummary struct {
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Visibility  string `json:"visibility" doc:"What is in force: private, internal or public."`
	Role        string `json:"role,omitempty" doc:"Your highest role as a member."`
	Manage      bool   `json:"manage" doc:"You can change the project: as an owner, by the admin permission, or as an operator."`
	// Usage is nil for callers who may not pull all of the project.
	Usage *ProjectUsage `json:"usage,omitempty"`
}

// ProjectUsage is what the repositories of a project have together.
type ProjectUsage struct {
	Bytes      uint64 `json:"bytes" doc:"Without history."`
	Tags       uint64 `json:"tags"`
	QuotaBytes uint64 `json:"quota_bytes,omitempty" doc:"The limit in force, by the project or by the policy."`
	QuotaTags  uint64 `json:"quota_tags,omitempty"`
}

// Project is a project as far as the caller may know it. All but its summary is for members, owners and operators.
type Project struct {
	ProjectSummary
	Revision    uint64         `json:"revision,omitempty" doc:"Grows with each change."`
	SelfService bool           `json:"self_service,omitempty" doc:"A user has created it, and no operator has adopted it."`
	CreatedBy   string         `json:"created_by,omitempty"`
	Created     time.Time      `json:"created,omitzero"`
	Updated     time.Time      `json:"updated,omitzero"`
	QuotaBytes  uint64         `json:"quota_bytes,omitempty" doc:"The project's own limit."`
	QuotaTags   uint64         `json:"quota_tags,omitempty"`
	Members     []Member       `json:"members,omitempty"`
	Rules       string         `json:"rules,omitempty" doc:"Its immutable tags and retention rules, in YAML."`
	Reaching    []ReachingRule `json:"reaching,omitempty" doc:"The rules of the policy that give permissions in it."`
	Troubles    []string       `json:"troubles,omitempty" doc:"What its owners should mend."`

	UnknownMembers []string `json:"unknown_members,omitempty" doc:"The users and robots among the members that have no account. Only for those who manage the project."`

	Immutable []ImmutableEntry `json:"immutable,omitempty" doc:"The immutable tags in rules."`
	Retention []RetentionEntry `json:"retention,omitempty" doc:"The retention rules in rules."`
	Gates     []gates.GateRule `json:"gates,omitempty" doc:"The gates in rules."`
}

// ReachingRule is a rule of the policy that gives permissions in a project.
type ReachingRule struct {
	Rule         int      `json:"rule" doc:"Its number in the policy, from 1."`
	Subjects     []string `json:"subjects"`
	Repositories []string `json:"repositories"`
	Rights       string   `json:"rights"`
}

// String returns the rule in words.
func (r ReachingRule) String() string {
	return fmt.Sprintf("%s may %s in %s (rule %d of the policy)", strings.Join(r.Subjects, ", "), r.Rights, strings.Join(r.Repositories, ", "), r.Rule)
}

func reaching(rules *policy.Compiled, project string) (all []ReachingRule) {
	for _, reach := range rules.Reaching(project) {
		all = append(all, ReachingRule{reach.Rule, reach.Subjects, reach.Repositories, reach.Rights.String()})
	}
	return all
}

// ProjectList is a page of projects.
type ProjectList struct {
	api.List[ProjectSummary]
	MayAdd bool `json:"may_add" doc:"You may add a project."`
}

// ListProjectsInput is the input of ListProjects.
type ListProjectsInput struct {
	api.Page
	Mine   bool   `query:"mine" doc:"Only those in which you are a member."`
	Search string `query:"search" maxLength:"255" doc:"A part of the name."`
}

func (r *routes) list(ctx context.Context, in *ListProjectsInput) (ProjectList, error) {
	page := ProjectList{Items: []ProjectSummary{}}
	if err := r.Store.CatchUpForNames(ctx); err != nil {
		return page, err
	}
	rules, who := r.Store.LocalPolicy(), api.CallerOf(ctx).Subject
	knows, all := rules.Known(who), r.api.Open() || r.api.Operates(ctx)
	page.MayAdd = r.api.Operates(api.ForChanges(ctx)) || who.IsPerson() && r.Store.LocalSettings().GetSelfService()
	search := strings.ToLower(in.Search) // as all names are
	listed := slices.DeleteFunc(rules.Projects().Sorted(), func(p *policy.Project) bool {
		return p.Name <= in.After || !strings.Contains(p.Name, search) || !all && !knows(p) || in.Mine && p.Role(who) == proto.Role_ROLE_UNSPECIFIED
	})
	if len(listed) > in.Limit {
		listed, page.Next = listed[:in.Limit], listed[in.Limit-1].Name
	}
	for _, p := range listed {
		record, err := r.Store.LocalProject(p.Name)
		if err != nil {
			return page, err
		}
		if record == nil { // It was removed just now.
			continue
		}
		summary, err := r.summarize(ctx, rules, record, r.standingOf(ctx, rules, p))
		if err != nil {
			return page, err
		}
		page.Items = append(page.Items, summary)
	}
	return page, nil
}

// summarize describes a project that rules has.
func (r *routes) summarize(ctx context.Context, rules *policy.Compiled, record *proto.Project, s standing) (ProjectSummary, error) {
	summary := ProjectSummary{
		Name: record.GetName(), Description: record.GetDescription(), Role: policy.RoleName(s.role), Manage: s.owns,
		Visibility: policy.VisibilityName(rules.Visibility(rules.Project(record.GetName()))),
	}
	scope := policy.Scope{Name: record.GetName(), Tree: true}
	if !s.inside && !r.api.PullsAll(ctx, scope.String()) {
		return summary, nil
	}
	used, err := r.Store.LocalUsage(scope.String())
	if errors.Is(err, metadata.ErrCounting) {
		return summary, nil
	}
	quota, _ := rules.Quota(scope)
	summary.Usage = &ProjectUsage{used.GetBytes() - used.GetHistoryBytes(), used.GetTags(), quota.Bytes, quota.Tags}
	return summary, err
}

func (r *routes) show(ctx context.Context, in *Named) (*Project, error) {
	record, s, err := r.findLocal(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	rules := r.Store.LocalPolicy()
	if rules.Project(in.Name) == nil {
		return nil, errUnknown(in.Name)
	}
	return r.describe(ctx, rules, record, s)
}

// describe is summarize, with all that insiders see.
func (r *routes) describe(ctx context.Context, rules *policy.Compiled, record *proto.Project, s standing) (*Project, error) {
	summary, err := r.summarize(ctx, rules, record, s)
	if err != nil || !s.inside {
		return &Project{ProjectSummary: summary}, err
	}
	p := &Project{
		ProjectSummary: summary, Revision: record.GetRevision(), SelfService: record.GetSelfService(), CreatedBy: record.GetCreatedBy(),
		Created: api.Time(record.GetCreatedUnixMs()), Updated: api.Time(record.GetUpdatedUnixMs()),
		QuotaBytes: record.GetQuotaBytes(), QuotaTags: record.GetQuotaTags(),
		Members: membersOf(record), Rules: string(policy.StoredText(record.GetRules().GetText())), Reaching: reaching(rules, record.GetName()),
	}
	p.Immutable, p.Retention = entriesOf(record.GetRules())
	p.Gates = gates.RulesOf(record)
	if s.owns {
		p.Troubles, p.UnknownMembers = r.Troubles(record.GetName()), r.unknownMembers(ctx, record)
	}
	return p, nil
}
