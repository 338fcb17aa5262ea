package projects

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// NewProject says what project to create.
type NewProject struct {
	Name string `json:"name" doc:"The first element of its repositories' names."`
	ProjectSettings
	StopImages bool `json:"stop_images,omitempty" doc:"Confirms that its gates may stop images that are in use."`
}

// AddProjectInput is the input of AddProject.
type AddProjectInput struct {
	Trial
	Body NewProject
}

func (r *routes) add(ctx context.Context, in *AddProjectInput) (*ProjectAnswer, error) {
	name := in.Body.Name
	if err := policy.CheckProjectName(name); err != nil {
		return nil, api.Invalid("%v", err)
	}
	return r.edit(ctx, edit{name: name, dryRun: in.DryRun, stopImages: in.Body.StopImages}, func(rules *policy.Compiled, caller standing, current *proto.Project) (*proto.Project, error) {
		switch {
		case !caller.operates:
			return r.addOwn(ctx, rules, in.Body, current != nil)
		case current != nil:
			return nil, conflict("name_taken", "project %s exists already: 'atoll project change' changes it", name)
		}
		p := &proto.Project{Name: name}
		return p, in.Body.applyAs(caller, p)
	})
}

// creator requires that the caller may create a project of some name.
var creator = api.Requirements{{RecordsRefusal: true, Check: func(ctx context.Context, g api.Group, _ string) error {
	if g.API.Operates(ctx) {
		return nil
	}
	return routesOf(g).checkSelfService(ctx)
}}}

func (r *routes) checkSelfService(ctx context.Context) error {
	switch {
	case !r.Store.LocalSettings().GetSelfService():
		return api.Denied("only operators create projects here: ask one, who can also let users do it with the setting projects.self-service")
	case !api.CallerOf(ctx).Subject.IsPerson():
		return api.Denied("only users and operators create projects: log in as a user")
	}
	return nil
}

// addOwn returns the project that a user may create, with that user as an owner.
func (r *routes) addOwn(ctx context.Context, rules *policy.Compiled, wanted NewProject, exists bool) (*proto.Project, error) {
	who, settings := api.CallerOf(ctx).Subject, r.Store.LocalSettings()
	if err := r.checkSelfService(ctx); err != nil {
		return nil, err
	}
	if err := checkNoHost(wanted.Name); err != nil {
		return nil, err
	}
	reserved, err := r.isReserved(rules, wanted.Name)
	if err != nil {
		return nil, err
	}
	if exists || reserved { // The answer does not say which, since that may be private.
		return nil, conflict("name_taken", "the name %s is taken or reserved: choose another one, or ask an operator", wanted.Name)
	}
	p := &proto.Project{Name: wanted.Name, SelfService: true, QuotaBytes: settings.GetSelfServiceQuotaBytes()}
	if err := wanted.applyAs(standing{}, p); err != nil {
		return nil, err
	}
	if err := putMember(p, Member{who.String(), policy.RoleName(proto.Role_ROLE_OWNER)}); err != nil {
		return nil, err
	}
	return p, nil
}

// isReserved reports whether only an operator may give a project this name, since images are there, or somebody expects others there.
func (r *routes) isReserved(rules *policy.Compiled, name string) (reserved bool, err error) {
	if name == upstream.OfficialImages || slices.Contains(rules.Upstreams(), name) || rules.Reserves(name) {
		return true, nil
	}
	if reserved, err = r.isUpstreams(name); err != nil || reserved {
		return true, err
	}
	var patterns []string
	for _, record := range r.Store.LocalMirrors() {
		for _, pattern := range record.GetRepositories() {
			if !record.GetPushes() {
				pattern = mirror.TargetName(record, pattern)
			}
			patterns = append(patterns, pattern)
		}
	}
	for _, hook := range r.Store.LocalWebhooks() {
		if hook.GetProject() == "" {
			patterns = append(patterns, hook.GetRepositories()...)
		}
	}
	err = r.Store.VisitLocalAccounts(func(account *proto.Account) {
		if account.GetProject() != "" { // An owner must not reserve names.
			return
		}
		for _, rule := range account.GetRules() {
			reserved = reserved || policy.NamesProject(rule.GetRepositories(), name)
		}
	})
	if err != nil || reserved || policy.NamesProject(patterns, name) {
		return true, err
	}
	return r.Store.LocalHasImagesIn(name)
}
