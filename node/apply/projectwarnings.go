package apply

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
)

// warnOfProjects says what is easily overlooked about projects that are new, or become private.
func (p *plan) warnOfProjects() {
	var newPrivate []*policy.Project
	for _, name := range names(p.in.Projects) {
		old, next := p.old.projects[name], p.next.projects[name]
		if next == old {
			continue
		}
		if next.GetVisibility() == private && (old == nil || old.GetVisibility() != private) {
			p.warnOfLostAccess(name)
		}
		if old != nil {
			continue
		}
		if configfile.IsProjectKey(name) && reflect.ValueOf(p.in.Projects[name]).IsZero() {
			p.warn("these new projects are empty, and named like a key of a project: %s; check their indentation", name)
		}
		if !hasOwner(next) {
			p.warn("these new projects have no owner, so that only operators manage them: %s", name)
		}
		if next.GetVisibility() == private {
			newPrivate = append(newPrivate, policy.CompileProject(next))
		}
	}
	p.warnOfReachingRules(newPrivate)
}

func (p *plan) warnOfLostAccess(project string) {
	used, err := p.Store.LocalHasImagesIn(project)
	if p.unread = errors.Join(p.unread, err); used {
		p.warn("these projects have images and become private, so whoever pulls them by a rule for everybody, or by their visibility, "+
			"loses access: %s; add members, or make them internal", project)
	}
}

// warnOfReachingRules has a warning for each rule of the policy that gives rights in these projects, up to maxNamed rules.
func (p *plan) warnOfReachingRules(projects []*policy.Project) {
	rules := policy.Compile(p.next.policy).WithProjects(policy.NewProjects(projects))
	warnings := map[int]string{}
	for _, project := range projects {
		more := false
		for _, reach := range rules.Reaching(project.Name) {
			if warnings[reach.Rule] == "" && len(warnings) < maxNamed {
				text := fmt.Sprintf("by rule %d of the policy, %.200s may %s", reach.Rule, strings.Join(reach.Subjects, ", "), reach.Rights)
				warnings[reach.Rule] = strings.ReplaceAll(text, "%", "%%") + " in these new private projects: %s"
			}
			if warning := warnings[reach.Rule]; warning != "" {
				p.warn(warning, project.Name)
			} else {
				more = true
			}
		}
		if more {
			p.warn("further rules of the policy give access to these new private projects: %s", project.Name)
		}
	}
}
