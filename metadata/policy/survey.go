package policy

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Survey says who has rights in one repository, or in all that have the same first element. It names no pattern that can't match there.
type Survey struct {
	policy  *Compiled
	scope   Scope
	project *Project
	// all has the pattern of a scope that is a tree.
	all []repositoryPattern
}

// Survey returns that of a scope. If the scope is a tree, its name must be a single element.
func (c *Compiled) Survey(scope Scope) *Survey {
	return &Survey{policy: c, scope: scope, project: c.Project(scope.Name), all: compileRepositories([]string{scope.String()})}
}

// Reason is a grant in the scope of a survey. Its rights include Operate if its rule gives that.
type Reason struct {
	Grant
	// Partly says that it holds in some of the repositories only.
	Partly bool
}

// IsGeneral reports whether the reason is the same for all users: it is for anonymous or authenticated.
func (r Reason) IsGeneral() bool { return r.Subject == wordAnonymous || r.Subject == wordAuthenticated }

// Holding is what one subject may do in the scope of a survey.
type Holding struct {
	// Rights hold in all of its repositories, and include Operate. Partly are further ones, which hold in some.
	Rights, Partly Rights
	Reasons        []Reason
}

// Reasons returns what the policy and the project give there, to whomever: first by rule, then by member, then by visibility.
func (s *Survey) Reasons() (all []Reason) {
	for i, rule := range s.policy.source.GetRules() {
		compiled := compileRule(i+1, rule)
		for _, subject := range rule.GetSubjects() {
			if who, err := parsePrincipal(subject); err == nil {
				all = append(all, s.byRule(who, compiled)...)
			}
		}
	}
	if s.project == nil {
		return all
	}
	members, repositories := s.project.exact, Scope{s.project.Name, true}.String()
	byRole := func(a, b principal) int {
		return cmp.Or(cmp.Compare(members[b], members[a]), strings.Compare(a.String(), b.String()))
	}
	for _, who := range slices.SortedFunc(maps.Keys(members), byRole) {
		role := members[who]
		all = append(all, Reason{Subject: who.String(), Repositories: repositories, Rights: RightsOfRole(role), Project: s.project.Name, Role: RoleName(role)})
	}
	for _, grant := range s.policy.projectGrants(anyUser, s.scope.Name) { // It is no member, so this is the visibility.
		all = append(all, Reason{Grant: grant})
	}
	return all
}

// Of returns what a subject may do there, and why.
func (s *Survey) Of(who Subject) (h Holding) {
	s.policy.principals(who, func(p principal, rules []compiledRule) bool {
		for _, rule := range rules {
			h.Reasons = append(h.Reasons, s.byRule(p, rule)...)
		}
		return true
	})
	member := who
	member.Own = nil
	for _, grant := range s.policy.projectGrants(member, s.scope.Name) {
		h.Reasons = append(h.Reasons, Reason{Grant: grant})
	}
	h.Reasons = append(h.Reasons, s.byProjectRobot(who)...)
	for _, reason := range h.Reasons {
		if reason.Partly {
			h.Partly |= reason.Rights
		} else {
			h.Rights |= reason.Rights
		}
	}
	h.Partly &^= h.Rights
	return h
}

// byRule returns what a rule gives to one of its subjects.
func (s *Survey) byRule(who principal, rule compiledRule) (reasons []Reason) {
	rights := rule.rights
	if !rule.countsAt(s.scope.Name, s.project, who) {
		rights = 0
	}
	if rule.operates && who.kind != principalAnonymous {
		rights |= Operate
	}
	if rights == 0 {
		return nil
	}
	patterns, partly := s.reach(rule.repositories)
	for _, pattern := range patterns {
		reasons = append(reasons, Reason{Grant{Rule: rule.number, Subject: who.String(), Repositories: pattern.String(), Rights: rights}, partly})
	}
	return reasons
}

// byProjectRobot returns what a project's robot has by its own rules, within their limit (Compiled.ownLimit).
func (s *Survey) byProjectRobot(robot Subject) (reasons []Reason) {
	if robot.Project == "" {
		return nil
	}
	for _, rule := range robot.Own {
		reasons = append(reasons, s.byRule(principal{principalRobot, robot.Name}, rule)...)
	}
	if len(reasons) == 0 || robot.Project == ProjectName(s.scope.Name) {
		return reasons
	}
	shared := s.Of(anyUser)
	for i := range reasons {
		reasons[i].Rights &= Pull
	}
	if shared.Rights.Has(Pull) {
		return reasons
	}
	reasons = slices.DeleteFunc(reasons, func(own Reason) bool {
		return !slices.ContainsFunc(shared.Reasons, func(r Reason) bool { return r.Rights.Has(Pull) && mayOverlap(r.Repositories, own.Repositories) })
	})
	for i := range reasons {
		reasons[i].Partly = true
	}
	return reasons
}

// mayOverlap reports whether two patterns begin alike. If they don't, no repository matches both.
func mayOverlap(a, b string) bool {
	both := compileRepositories([]string{a, b})
	return strings.HasPrefix(both[0].prefix, both[1].prefix) || strings.HasPrefix(both[1].prefix, both[0].prefix)
}

// reach returns the first of the patterns that matches the whole scope, or else all that match a part of it.
func (s *Survey) reach(patterns []repositoryPattern) (found []repositoryPattern, partly bool) {
	for i := range patterns {
		switch one := patterns[i : i+1]; {
		case !s.scope.Tree:
			if one[0].matches(s.scope.Name) {
				return one, false
			}
		case len(s.all) == 0 || !one[0].enters(s.scope.Name):
		case covers(one, &s.all[0]):
			return one, false
		default:
			found = append(found, one[0])
		}
	}
	return found, true
}

// Matching returns those of the patterns that are about the scope. Invalid ones are about nothing.
func (s *Survey) Matching(patterns []string) (matching []string) {
	found, _ := s.reach(compileRepositories(patterns))
	for _, pattern := range found {
		matching = append(matching, pattern.String())
	}
	return matching
}

// Reaching is Matching for the patterns of whatever sends images or events out of the cluster.
func (s *Survey) Reaching(patterns []string) []string {
	return s.Matching(slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
		return s.project.isPrivate() && !InProject(pattern, s.project.Name)
	}))
}

// AdministeredBy reports whether the subject has the right Admin in the whole scope.
func (s *Survey) AdministeredBy(who Subject) bool {
	return s.Of(who).Rights.Has(Admin) || s.policy.Owns(who, ProjectName(s.scope.Name))
}

// Withheld returns what rules would give the subject in a repository beyond its rights, if that were in no project.
func (c *Compiled) Withheld(who Subject, repository string) []Grant {
	if c.Project(repository) == nil {
		return nil
	}
	has := c.Rights(who, repository)
	who.Own = nil
	return slices.DeleteFunc(c.WithProjects(Projects{}).Explain(who, repository), func(g Grant) bool { return has.Has(g.Rights) })
}

// ClosedTo returns the private projects that a rule names but does not reach into, and in which the subject therefore lacks some of its rights.
func (c *Compiled) ClosedTo(who Subject, rule Match) (projects []string) {
	if by, err := parsePrincipal(rule.Subject); err != nil || !by.isBroad() && !rule.SparesPrivate && !rule.OutsideProjects {
		return nil
	}
	patterns := compileRepositories(rule.Repositories)
	who.Own = nil
	for _, p := range c.projects.Sorted() {
		if !p.isPrivate() || !anyEnters(patterns, p.Name) {
			continue
		}
		has := c.Survey(Scope{p.Name, true}).Of(who)
		byName := slices.ContainsFunc(has.Reasons, func(r Reason) bool { return r.Rule == rule.Rule && r.Rights.Has(Pull) })
		if !byName && !has.Rights.Has(rule.Rights&All) {
			projects = append(projects, p.Name)
		}
	}
	return projects
}

// WithRules returns what would be in force if the cluster had another policy. That must have passed Check.
func (c *Compiled) WithRules(next *proto.Policy) *Compiled {
	return Compile(next).WithUpstreams(c.upstreams).WithProjects(c.projects).WithPublicForbidden(c.publicForbidden)
}
