package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Rights add up: those by the policy, by a project's members and visibility, and a robot's own. There are three exceptions.
//
//   - Rules with outside-projects give nothing in any project, and that includes ClusterProject.
//   - Rules for everybody (principal.isBroad) don't reach into a private project, and neither do those with spare-private.
//   - Outside its project, a robot's own rules let it pull what every user may pull at that moment, and nothing else. So it loses
//     what another team makes private.

// ClusterProject begins the names of the cluster's own repositories. Whoever pushes there decides what gates admit.
const ClusterProject = "atoll"

// projectRights returns what a project gives the subject in all of its repositories.
func (c *Compiled) projectRights(who Subject, p *Project) Rights {
	if p == nil {
		return 0
	}
	return RightsOfRole(p.Role(who)) | c.visibleRights(who, p)
}

// visibleRights returns what the subject has by a project's visibility. As with rules for "authenticated", robots get nothing from an
// internal one.
func (c *Compiled) visibleRights(who Subject, p *Project) Rights {
	if v := c.Visibility(p); v == proto.Visibility_VISIBILITY_PUBLIC || v == proto.Visibility_VISIBILITY_INTERNAL && who.IsPerson() {
		return Pull
	}
	return 0
}

// anyUser stands for every user who has logged in.
var anyUser = Subject{Kind: User}

// Shared reports whether every user who has logged in may pull from a repository.
func (c *Compiled) Shared(repository string) bool { return c.Rights(anyUser, repository).Has(Pull) }

// NamedRights returns what the subject would have in a repository of a private project in which it has no role, and of which it is no robot.
func (c *Compiled) NamedRights(who Subject, repository string) Rights {
	if who.Project != "" {
		who.Own = nil
	}
	return c.WithProjects(NewProjects([]*Project{{Name: ProjectName(repository)}})).Rights(who, repository)
}

// ownLimit returns the most that the own rules of a project's robot can give it in a repository.
func (c *Compiled) ownLimit(robot Subject, repository string) Rights {
	switch {
	case ProjectName(repository) == robot.Project:
		return All
	case c.Shared(repository):
		return Pull
	}
	return 0
}

// projectRobotRights returns what a project's robot has by its own rules.
func (c *Compiled) projectRobotRights(robot Subject, repository string) (rights Rights) {
	if robot.Project == "" {
		return 0
	}
	for i := range robot.Own {
		if matchesAny(robot.Own[i].repositories, repository) != noPattern {
			rights |= robot.Own[i].rights
		}
	}
	if rights == 0 {
		return 0
	}
	return rights & c.ownLimit(robot, repository)
}

// anyProjectRight is the part of AnyRight that comes from projects.
func (c *Compiled) anyProjectRight(who Subject) bool {
	if who.Project != "" && len(who.Own) > 0 {
		return true
	}
	for _, p := range c.projects.byName {
		if c.visibleRights(who, p) != 0 {
			return true
		}
	}
	return len(c.Memberships(who)) > 0
}

// projectGrants is the part of Explain that comes from projects.
func (c *Compiled) projectGrants(who Subject, repository string) (grants []Grant) {
	if p := c.Project(repository); p != nil {
		members, all := p.membersFor(who), Scope{p.Name, true}.String()
		who.eachName(func(name principal) {
			if role, is := members[name]; is {
				grants = append(grants, Grant{Subject: name.String(), Repositories: all, Rights: RightsOfRole(role), Project: p.Name, Role: RoleName(role)})
			}
		})
		if rights := c.visibleRights(who, p); rights != 0 {
			grant := Grant{Subject: wordAuthenticated, Repositories: all, Rights: rights, Project: p.Name, Visibility: VisibilityName(c.Visibility(p))}
			if c.Visibility(p) == proto.Visibility_VISIBILITY_PUBLIC {
				grant.Subject = wordAnonymous
			}
			grants = append(grants, grant)
		}
	}
	if who.Project == "" {
		return grants
	}
	for _, rule := range who.Own {
		if i, rights := matchesAny(rule.repositories, repository), rule.rights&c.ownLimit(who, repository); i != noPattern && rights != 0 {
			grants = append(grants, Grant{Subject: who.String(), Repositories: rule.repositories[i].String(), Rights: rights})
		}
	}
	return grants
}

// RightsInProject returns what the subject may do in every repository of a project, whatever its name.
func (c *Compiled) RightsInProject(who Subject, p *Project) Rights {
	all := compileRepositories([]string{Scope{p.Name, true}.String()})
	if len(all) == 0 {
		return 0
	}
	rights, manager := c.projectRights(who, p), c.Manager(who)
	for _, right := range []Rights{Pull, Push, Delete, Admin} {
		if manager.has(right, &all[0]) || who.Project == p.Name && covers(who.Own.where(right), &all[0]) {
			rights |= right
		}
	}
	return rights
}

// Owns reports whether the subject manages a project: as an owner, or by the right Admin in all of its repositories.
func (c *Compiled) Owns(who Subject, project string) bool {
	p := c.projects.byName[project]
	return p != nil && c.RightsInProject(who, p).Has(Admin)
}

// OwnsAny reports whether the subject is an owner of a project, or its project's robot with the right Admin.
func (c *Compiled) OwnsAny(who Subject) bool {
	return c.Owns(who, who.Project) || slices.ContainsFunc(c.Memberships(who), func(m Membership) bool { return m.Role == proto.Role_ROLE_OWNER })
}

// Known returns a function that says whether the subject may know of a project: if it has a right in any of its repositories.
func (c *Compiled) Known(who Subject) func(*Project) bool {
	member := map[*Project]bool{}
	for _, m := range c.Memberships(who) {
		member[m.Project] = true
	}
	manager := c.Manager(who)
	return func(p *Project) bool {
		patterns := manager.shared[Pull]
		if p.isPrivate() {
			patterns = manager.named[Pull]
		}
		return member[p] || who.Project == p.Name || c.visibleRights(who, p) != 0 || anyEnters(patterns, p.Name) ||
			who.Project != "" && !p.isPrivate() && anyEnters(who.Own.where(Pull), p.Name)
	}
}

// isBroad reports whether a rule's subject stands for everybody of a kind: anonymous, authenticated, or nothing but a wildcard.
func (p principal) isBroad() bool { return strings.Trim(p.name, "*:/") == "" }

// reachesPrivate reports whether what the rule gives to one of its subjects counts in private projects.
func (r *compiledRule) reachesPrivate(to principal) bool {
	return !r.outsideProjects && !r.sparesPrivate && !to.isBroad()
}

// countsIn reports whether what the rule gives to one of its subjects counts in a project, which is nil for none.
func (r *compiledRule) countsIn(p *Project, to principal) bool {
	if p.isPrivate() {
		return r.reachesPrivate(to)
	}
	return p == nil || !r.outsideProjects
}

// countsAt is countsIn for a repository, whose project is given.
func (r *compiledRule) countsAt(repository string, p *Project, to principal) bool {
	return r.countsIn(p, to) && (!r.outsideProjects || ProjectName(repository) != ClusterProject)
}

// asSeenBy returns the policy with only those projects in which a rule counts for one of its subjects.
func (c *Compiled) asSeenBy(rule *compiledRule, to principal) *Compiled {
	if rule.reachesPrivate(to) {
		return c
	}
	return c.WithProjects(NewProjects(slices.DeleteFunc(c.projects.Sorted(), func(p *Project) bool { return !rule.countsIn(p, to) })))
}

// enters reports whether the pattern can match a repository of a project.
func (p *repositoryPattern) enters(project string) bool { return matchGlob(p.elements[0], project) }

func anyEnters(patterns []repositoryPattern, project string) bool {
	return slices.ContainsFunc(patterns, func(p repositoryPattern) bool { return p.enters(project) })
}

// entersPrivate reports whether a pattern can match a repository of a private project.
func (c *Compiled) entersPrivate(pattern *repositoryPattern) bool {
	return c.entersProject(pattern, (*Project).isPrivate)
}

// EntersPrivate is entersPrivate for one of several patterns.
func (c *Compiled) EntersPrivate(patterns []string) bool {
	return slices.ContainsFunc(compileRepositories(patterns), func(p repositoryPattern) bool { return c.entersPrivate(&p) })
}

// entersProject reports whether a pattern can match a repository of a project of which something holds.
func (c *Compiled) entersProject(pattern *repositoryPattern, holds func(*Project) bool) bool {
	if first := pattern.elements[0]; !strings.Contains(first, "*") {
		return c.projects.byName[first] != nil && holds(c.projects.byName[first])
	}
	for _, p := range c.projects.byName {
		if holds(p) && pattern.enters(p.Name) {
			return true
		}
	}
	return false
}

func anyProject(*Project) bool { return true }

// Reach is a rule of the policy that gives rights in a project.
type Reach struct {
	// Rule is its number, from 1.
	Rule int
	// Subjects and Repositories are those of the rule that count in the project.
	Subjects, Repositories []string
	Rights                 Rights
}

// Reaching returns the rules of the policy that give rights in repositories with this first element.
func (c *Compiled) Reaching(project string) (all []Reach) {
	for i, rule := range c.source.GetRules() {
		compiled := compileRule(i+1, rule)
		reach := Reach{Rule: i + 1, Rights: compiled.rights}
		for _, pattern := range compiled.repositories {
			if pattern.enters(project) {
				reach.Repositories = append(reach.Repositories, pattern.String())
			}
		}
		for _, subject := range rule.GetSubjects() {
			if who, err := parsePrincipal(subject); err == nil && compiled.countsIn(c.projects.byName[project], who) {
				reach.Subjects = append(reach.Subjects, subject)
			}
		}
		if reach.Rights != 0 && len(reach.Repositories) > 0 && len(reach.Subjects) > 0 {
			all = append(all, reach)
		}
	}
	return all
}

// PrivacyNotes returns a line for the status for each rule that lets all developers into projects, as those of earlier releases do.
// knowsOutside says that the cluster's level has outside-projects.
func (c *Compiled) PrivacyNotes(knowsOutside bool) (notes []string) {
	developers := principal{principalGroup, "developers"}
	for _, rule := range c.exact.rules[developers] {
		all := slices.IndexFunc(rule.repositories, func(p repositoryPattern) bool { return p.String() == allRepositories })
		if all < 0 || rule.operates {
			continue
		}
		note := func(projects, key string) {
			notes = append(notes, fmt.Sprintf("rule %d of the policy lets %s %s in all %s: "+
				"make those members who need access, and add '%s: true' to the rule with 'atoll policy set'", rule.number, developers, rule.rights, projects, key))
		}
		counts := func(p *Project) bool { return rule.countsIn(p, developers) }
		switch {
		case rule.reachesPrivate(developers) && c.entersPrivate(&rule.repositories[all]):
			note("private projects", keySparePrivate)
		case knowsOutside && rule.rights.Has(Push) && c.entersProject(&rule.repositories[all], counts):
			note("internal and public projects", keyOutsideProjects)
		}
	}
	return notes
}

// Reserves reports whether a rule of the policy or a member of a project is about this name of a project, or about its robots. Whoever
// took the name would get what was meant for somebody else.
func (c *Compiled) Reserves(project string) bool {
	var patterns []string
	for _, rule := range c.source.GetRules() {
		patterns = append(patterns, rule.GetRepositories()...)
		for _, subject := range rule.GetSubjects() {
			if who, err := parsePrincipal(subject); err == nil && who.folded(false).isRobotOf(project) {
				return true
			}
		}
	}
	for _, tags := range c.source.GetImmutable() {
		patterns = append(patterns, tags.GetRepositories()...)
	}
	for _, rule := range c.source.GetRetention() {
		patterns = append(patterns, rule.GetRepositories()...)
	}
	for _, gate := range c.gates {
		patterns = append(patterns, gate.GetRepositories()...)
	}
	for _, quota := range c.source.GetQuotas() {
		patterns = append(patterns, quota.GetRepositories()...)
	}
	for _, p := range c.projects.byName {
		if p.HasRobotOf(project) {
			return true
		}
	}
	return NamesProject(patterns, project)
}

// HasRobotOf reports whether a member has the name of a robot of some project.
func (p *Project) HasRobotOf(project string) bool {
	for member := range p.exact {
		if member.isRobotOf(project) {
			return true
		}
	}
	return false
}

// NamesProject reports whether one of the patterns is about a project in particular: it matches there, and not in all projects.
func NamesProject(patterns []string, project string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		first := ProjectName(pattern)
		return strings.Trim(first, "*") != "" && matchGlob(first, project)
	})
}

// InProject reports whether a pattern matches only repositories of a project.
func InProject(pattern, project string) bool { return ProjectName(pattern) == project }

// harborPrefix begins the names of robots that have come from Harbor.
const harborPrefix = "robot$"

// ProjectOfRobot returns the project that a robot's name points to: PROJECT+NAME, also after "robot$". It is empty for other names.
func ProjectOfRobot(name string) string {
	project, _, found := strings.Cut(strings.TrimPrefix(name, harborPrefix), "+")
	if !found {
		return ""
	}
	return project
}

func (p principal) isRobotOf(project string) bool {
	return p.kind == principalRobot && ProjectOfRobot(p.name) == project
}

// namesProjectRobots reports whether a pattern spells out the project of the robots that it is about. No other pattern matches a
// project's robot, since owners choose these names.
func (p principal) namesProjectRobots() bool {
	literal, _, _ := strings.Cut(p.name, "*")
	return strings.Contains(literal, "+")
}
