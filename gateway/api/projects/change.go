package projects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// ProjectSettings are what can be set of a project. Absent fields stay as they are.
type ProjectSettings struct {
	Description *string   `json:"description,omitempty"`
	Visibility  *string   `json:"visibility,omitempty" doc:"private, internal or public. A new project is private."`
	QuotaBytes  *uint64   `json:"quota_bytes,omitempty" doc:"0 for no limit. Only operators set quotas."`
	QuotaTags   *uint64   `json:"quota_tags,omitempty"`
	Members     *[]Member `json:"members,omitempty" doc:"All members, in the place of those that it has."`
	Rules       *string   `json:"rules,omitempty" doc:"Immutable tags, retention rules and gates, in YAML as in the policy."`
	SelfService *bool     `json:"self_service,omitempty" doc:"For operators: false adopts a project that a user has created."`
}

// ProjectChange is a change of a project.
type ProjectChange struct {
	ProjectSettings
	EntryChange
	Revision     uint64 `json:"revision,omitempty" doc:"Refuse the change unless the project has this revision."`
	WithoutOwner bool   `json:"without_owner,omitempty" doc:"Confirms that the project may lose its last owner."`
	StopImages   bool   `json:"stop_images,omitempty" doc:"Confirms that the gates may stop images that are in use."`
}

// ProjectAnswer is a project after a change.
type ProjectAnswer struct {
	Project  *Project `json:"project"`
	Changes  []string `json:"changes" doc:"What has changed, a line each. Empty if nothing has."`
	Warnings []string `json:"warnings,omitempty" doc:"Consequences that you may have overlooked."`
}

// Apply sets the given fields of a record, and checks the result. It does not ask who may set them.
func (s ProjectSettings) Apply(p *proto.Project) error {
	var faults [3]error
	set(&p.Description, s.Description)
	set(&p.QuotaBytes, s.QuotaBytes)
	set(&p.QuotaTags, s.QuotaTags)
	set(&p.SelfService, s.SelfService)
	if s.Visibility != nil {
		p.Visibility, faults[0] = policy.ParseVisibility(*s.Visibility)
	}
	if s.Members != nil {
		p.Members, faults[1] = parseMembers(*s.Members)
	}
	if s.Rules != nil {
		p.Rules, faults[2] = policy.Draft{Project: p.GetName(), Text: []byte(*s.Rules), Stored: p.GetRules()}.Parse()
		if *s.Rules == "" {
			p.Rules = nil
		}
	}
	if err := errors.Join(faults[:]...); err != nil {
		return err
	}
	return policy.CheckProject(p)
}

func set[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

// applyAs is Apply for a caller.
func (s ProjectSettings) applyAs(caller standing, p *proto.Project) error {
	bytes, tags, selfService := p.GetQuotaBytes(), p.GetQuotaTags(), p.GetSelfService()
	switch err := s.Apply(p); {
	case err != nil:
		return api.Invalid("%v", err)
	case caller.operates:
		return nil
	case p.GetQuotaBytes() != bytes || p.GetQuotaTags() != tags:
		return api.Denied("only operators set the quota of project %s: ask one", p.GetName())
	case p.GetSelfService() != selfService:
		return api.Denied("only operators adopt project %s: ask one", p.GetName())
	}
	return nil
}

// ChangeProjectInput is the input of ChangeProject.
type ChangeProjectInput struct {
	Name string `path:"name" maxLength:"255"`
	Trial
	Body ProjectChange
}

func (r *routes) change(ctx context.Context, in *ChangeProjectInput) (*ProjectAnswer, error) {
	e := edit{name: in.Name, dryRun: in.DryRun, withoutOwner: in.Body.WithoutOwner, stopImages: in.Body.StopImages}
	return r.edit(ctx, e, func(_ *policy.Compiled, caller standing, p *proto.Project) (*proto.Project, error) {
		if err := caller.checkOwner(in.Name); err != nil {
			return nil, err
		}
		if v := in.Body.Visibility; v != nil && *v == "public" && r.Store.LocalSettings().GetPublicProjectsForbidden() {
			return nil, errPublicForbidden(in.Name) // also for one that was public before, and counts as internal
		}
		if in.Body.Revision != 0 && in.Body.Revision != p.GetRevision() {
			return nil, conflict("changed", "somebody has changed project %s since you read it: look at it, then try again", in.Name)
		}
		if err := in.Body.applyEntries(p); err != nil {
			return nil, err
		}
		return p, in.Body.applyAs(caller, p)
	})
}

// edit is a request that creates or changes a project.
type edit struct {
	name                             string
	dryRun, withoutOwner, stopImages bool
}

// edit stores what decide makes of a project, which is nil if there is none, and records who did.
func (r *routes) edit(ctx context.Context, e edit, decide func(*policy.Compiled, standing, *proto.Project) (*proto.Project, error)) (*ProjectAnswer, error) {
	var before, after *proto.Project
	var caller standing
	var effects gates.Effects
	err := r.Store.EditProject(ctx, e.name, func(rules *policy.Compiled, current *proto.Project) (_ metadata.ProjectEdit, err error) {
		before, caller = pb.CloneOf(current), r.standingIn(ctx, rules, e.name)
		if after, err = decide(rules, caller, current); err == nil {
			err = r.checkEdit(e, before, after)
		}
		if err == nil {
			effects, err = r.checkGates(ctx, e, before, after)
		}
		if e.dryRun {
			return metadata.ProjectEdit{Next: before}, err
		}
		return metadata.ProjectEdit{Next: after}, err
	})
	var changes []string
	if after != nil {
		changes = policy.DiffProjects(before, after)
	}
	if !e.dryRun && (err != nil || len(changes) > 0) {
		api.Record(ctx, e.name, strings.Join(changes, "; "), err)
	} else {
		api.SettleAudit(ctx)
	}
	if err != nil {
		return nil, err
	}
	answer := &ProjectAnswer{Changes: append([]string{}, changes...)}
	if answer.Project, err = r.describeEdited(ctx, e, after); err != nil {
		return nil, err
	}
	answer.Warnings = append(r.warnings(ctx, before, after), effects.Warnings()...)
	if !e.dryRun && takesAccess(before, after) {
		answer.Warnings = append(answer.Warnings, r.api.Unconfirmed(ctx)...)
	}
	return answer, nil
}

// takesAccess reports whether an edit makes a project less visible, or lowers or ends a role.
func takesAccess(before, after *proto.Project) bool {
	roles := map[string]proto.Role{}
	for _, member := range after.GetMembers() {
		roles[member.GetSubject()] = member.GetRole()
	}
	isLowered := func(member *proto.Member) bool { return roles[member.GetSubject()] < member.GetRole() }
	return after.GetVisibility() < before.GetVisibility() || slices.ContainsFunc(before.GetMembers(), isLowered)
}

// checkEdit refuses what nobody may do by accident, or at all.
func (r *routes) checkEdit(e edit, before, after *proto.Project) error {
	const public = proto.Visibility_VISIBILITY_PUBLIC
	switch {
	case hasOwner(before) && !hasOwner(after) && !e.withoutOwner:
		return conflict("last_owner", "project %s would have no owner left: make somebody else an owner first, or confirm that with --without-owner", e.name)
	case after.GetVisibility() == public && before.GetVisibility() != public && r.Store.LocalSettings().GetPublicProjectsForbidden():
		return errPublicForbidden(e.name)
	}
	return nil
}

// checkGates returns the effects of an edit, and refuses it if it stops images in use and that is not confirmed.
func (r *routes) checkGates(ctx context.Context, e edit, before, after *proto.Project) (effects gates.Effects, err error) {
	if r.Previewer != nil && !pb.Equal(before.GetRules(), after.GetRules()) {
		effects, err = r.Previewer.Preview(ctx, gates.Change{Projects: []*proto.Project{after}, Visible: gates.VisibleTo(ctx, r.api)})
	}
	if len(effects.Stopped) > 0 && !e.dryRun && !e.stopImages {
		return effects, gates.WouldStop(effects.Stopped)
	}
	return effects, err
}

func errPublicForbidden(name string) error {
	return api.Denied("an operator has forbidden public projects (projects.public): make %s internal instead", name)
}

func hasOwner(p *proto.Project) bool {
	return slices.ContainsFunc(p.GetMembers(), func(m *proto.Member) bool { return m.GetRole() == proto.Role_ROLE_OWNER })
}

// describeEdited describes a project as an edit has left it, or would have. A caller who has left it gets its name alone.
func (r *routes) describeEdited(ctx context.Context, e edit, record *proto.Project) (*Project, error) {
	if !e.dryRun {
		stored, err := r.Store.LocalProject(e.name)
		if err != nil {
			return nil, err
		}
		if stored != nil { // It has the revision and the times.
			record = stored
		}
	}
	rules := r.Store.LocalPolicy()
	rules = rules.WithProjects(policy.Projects{}.With(policy.CompileProject(record)))
	caller := r.standingIn(ctx, rules, e.name)
	if !caller.knows {
		return &Project{Name: e.name}, nil
	}
	return r.describe(ctx, rules, record, caller)
}

// maxDoubts bounds the new members that one change looks up.
const maxDoubts = 20

// warnings points out what a change may do other than intended.
func (r *routes) warnings(ctx context.Context, before, after *proto.Project) (warnings []string) {
	if r.api.Open() && before == nil {
		warnings = append(warnings, "nobody logs in here (auth.enabled is false), so members and visibility have no effect")
	}
	if !hasOwner(after) && (before == nil || hasOwner(before)) {
		warnings = append(warnings, fmt.Sprintf("the project has no owner, so operators manage it: 'atoll project member add %s user:NAME --role owner' names one", after.GetName()))
	}
	if len(after.GetRules().GetRetention()) > 0 && !policy.SameRetention(before.GetRules(), after.GetRules()) {
		warnings = append(warnings, fmt.Sprintf(`retention deletes what no rule keeps: 'atoll retention plan "%s/**"' shows what that is`, after.GetName()))
	}
	warnings = append(warnings, policy.DoubtDropped("project "+after.GetName(), before.GetRules(), after.GetRules())...)
	warnings = append(warnings, r.surprises(before, after)...)
	if !pb.Equal(before.GetRules(), after.GetRules()) {
		doubts, err := r.DoubtRules(ctx, after.GetName(), after.GetRules())
		if warnings = slices.Concat(warnings, doubts, r.api.DoubtHosts(ctx, r.Store, after.GetRules())); err != nil {
			warnings = append(warnings, "the patterns could not be tried on the tags that exist: check them yourself")
		}
	}
	warnings = append(warnings, r.hiddenNames(before, after)...)
	warnings = append(warnings, r.outsiders(ctx, before, after)...)
	var added []string
	for _, member := range after.GetMembers() {
		if _, known := findMember(before, member.GetSubject()); !known && len(added) < maxDoubts && r.mayDoubt(ctx, member.GetSubject()) {
			added = append(added, member.GetSubject())
		}
	}
	return append(warnings, r.Doubt(ctx, added)...)
}

// mayDoubt reports whether the caller may learn that a member does not exist. Only its owners know the robots of a project.
func (r *routes) mayDoubt(ctx context.Context, subject string) bool {
	name, isRobot := strings.CutPrefix(subject, "robot:")
	project := policy.ProjectOfRobot(name)
	return !isRobot || project == "" || r.api.Operates(ctx) || r.standingIn(ctx, r.Store.LocalPolicy(), project).owns
}
