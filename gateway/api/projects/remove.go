package projects

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// ProjectRemoval is what the removal of a project does.
type ProjectRemoval struct {
	Robots   []string `json:"robots" doc:"The robots that go with it."`
	Webhooks []string `json:"webhooks" doc:"The webhooks that go with it."`
	Warnings []string `json:"warnings,omitempty" doc:"The bans that go with it, and the images that its gates and bans no longer refuse."`
	// These are set if repositories or history stay.
	Access       []string `json:"access,omitempty" doc:"Who has access to its images without the project."`
	Confirmation string   `json:"confirmation,omitempty" doc:"What an operator gives as confirm to accept that."`
}

// RemoveProjectInput is the input of RemoveProject.
type RemoveProjectInput struct {
	Name string `path:"name" maxLength:"255"`
	Trial
	Confirm string `query:"confirm" doc:"The confirmation from a dry run or a refusal, for a project that has repositories or history."`
}

func (r *routes) remove(ctx context.Context, in *RemoveProjectInput) (removal *ProjectRemoval, err error) {
	var decidedBy *policy.Compiled
	err = r.Store.EditProject(ctx, in.Name, func(rules *policy.Compiled, current *proto.Project) (edit metadata.ProjectEdit, err error) {
		decidedBy = rules
		caller := r.standingIn(ctx, rules, in.Name)
		if err := caller.checkOwner(in.Name); err != nil {
			return edit, err
		}
		if !caller.operates && !current.GetSelfService() {
			return edit, api.Denied("project %s is an operator's, and only operators remove it: ask one", in.Name)
		}
		switch removal, err = r.planRemoval(rules, current); {
		case err != nil:
			return edit, err
		case removal.Confirmation != "" && !caller.operates:
			return edit, conflict("project_not_empty", "project %s still has repositories, or deleted images that can be restored: delete them with --forever, or ask an operator", in.Name)
		}
		removal.Warnings = gates.Tell(ctx, r.api, r.Previewer, gates.Change{RemovedProjects: []string{in.Name}}, in.DryRun)
		switch {
		case in.DryRun:
			return metadata.ProjectEdit{Next: current}, nil
		case removal.Confirmation != "" && in.Confirm != removal.Confirmation:
			consequences := strings.Join(slices.Concat(removal.Access, removal.Warnings), "; ")
			return edit, conflict("project_not_empty", "project %s still has repositories or history, which its members, visibility and rules would no longer protect. "+
				"Without it, %s. Delete them with --forever first, or accept this with --confirm %s", in.Name, consequences, removal.Confirmation)
		}
		return metadata.ProjectEdit{LeavesImages: removal.Confirmation != ""}, nil
	})
	if in.DryRun {
		api.SettleAudit(ctx)
		return removal, err
	}
	api.Record(ctx, in.Name, "", err)
	if err != nil {
		return removal, err
	}
	r.recordEndedRoles(ctx, decidedBy, in.Name, removal.Robots)
	err = r.endRules(ctx, in.Name, removal.Robots)
	removal.Warnings = append(removal.Warnings, r.api.Unconfirmed(ctx)...)
	return removal, err
}

// endRules takes the robots of a removed project out of the policy. Whoever gets that project's name could make them again.
func (r *routes) endRules(ctx context.Context, project string, robots []string) error {
	var subjects []string
	for _, name := range robots {
		subjects = append(subjects, "robot:"+name)
	}
	if len(subjects) == 0 {
		return nil
	}
	changes, err := r.Store.EndRules(ctx, subjects...)
	if changes != "" {
		api.RecordAs(ctx, "policy set", "", changes+"along with project "+project, err)
	}
	if err != nil {
		return conflict("unfinished", "project %s is removed, but the policy may still name its robots: an operator takes them out with 'atoll policy set'", project)
	}
	return nil
}

// recordEndedRoles writes to the audit log which roles in other projects have gone with the robots of a project. before is the policy
// from before its removal.
func (r *routes) recordEndedRoles(ctx context.Context, before *policy.Compiled, project string, robots []string) {
	for _, name := range robots {
		for _, role := range before.Memberships(policy.Subject{Kind: policy.Robot, Name: name}) {
			if role.Project.Name != project {
				api.RecordAs(ctx, "project member remove", role.Project.Name, role.Subject+", along with the account", nil)
			}
		}
	}
}

// planRemoval says what goes with a project, and who has access to the images that stay.
func (r *routes) planRemoval(rules *policy.Compiled, p *proto.Project) (*ProjectRemoval, error) {
	name := p.GetName()
	removal := &ProjectRemoval{Robots: []string{}, Webhooks: []string{}}
	for _, hook := range r.Store.LocalWebhooks() {
		if hook.GetProject() == name {
			removal.Webhooks = append(removal.Webhooks, hook.GetName())
		}
	}
	var robots []string
	err := r.Store.VisitLocalAccounts(func(account *proto.Account) {
		switch {
		case account.GetProject() == name:
			removal.Robots = append(removal.Robots, account.GetName())
		case account.GetProject() == "" && policy.CompileOwn(account.GetRules()).Enters(name):
			robots = append(robots, fmt.Sprintf("robot:%s keeps its own permissions", account.GetName()))
		}
	})
	if err != nil {
		return nil, err
	}
	if used, err := r.Store.LocalHasImagesIn(name); err != nil || !used {
		return removal, err
	}
	for _, rule := range reaching(rules.WithProjects(policy.Projects{}), name) {
		removal.Access = append(removal.Access, rule.String())
	}
	if removal.Access = slices.Concat(removal.Access, robots); len(removal.Access) == 0 {
		removal.Access = []string{"nobody has access"}
	}
	sum := sha256.Sum256(fmt.Append(nil, p.GetId(), removal.Access)) // It confirms this list, and no later one.
	removal.Confirmation = hex.EncodeToString(sum[:4])
	return removal, nil
}
