package policy

import (
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Compiled is a policy prepared for fast decisions. It never changes, so goroutines can share it.
type Compiled struct {
	source *proto.Policy
	// exact is for all subjects but those that ignore case.
	exact, caseless ruleIndex
	immutable       []compiledTags
	retention       []compiledRetention
	quotas          map[Scope]Quota
	gates           []Gate
	upstreams       []string
	projects        Projects
	publicForbidden bool
}

// ruleIndex finds the rules about a subject.
type ruleIndex struct {
	// rules has the rules of each subject. Looking them up this way keeps a policy of a thousand rules as fast as one
	// of three, since most rules are about other subjects.
	rules map[principal][]compiledRule
	// patterns has the rules whose subjects are patterns, in the order of the policy.
	patterns []compiledPattern
}

func (x *ruleIndex) add(who principal, rule compiledRule) {
	if who.isPattern() {
		x.patterns = append(x.patterns, compiledPattern{who, []compiledRule{rule}})
		return
	}
	if x.rules == nil {
		x.rules = map[principal][]compiledRule{}
	}
	x.rules[who] = append(x.rules[who], rule)
}

type compiledPattern struct {
	subjects principal
	rule     []compiledRule // one
}

type compiledRule struct {
	number        int // in the policy, from 1; 0 for a subject's own
	repositories  []repositoryPattern
	rights        Rights // in these repositories: without Operate
	operates      bool
	audits        bool
	bypasses      bool
	reports       bool
	sparesPrivate bool
	// outsideProjects says that it gives nothing in any project.
	outsideProjects bool
}

// Compile prepares a policy. It must have passed Check: invalid parts of it give no rights. The caller must not change it afterwards.
func Compile(p *proto.Policy) *Compiled {
	c := &Compiled{source: p, immutable: compileImmutable(p.GetImmutable()), gates: compileGates("", p.GetGates())}
	for i, rule := range p.GetRules() {
		compiled := compileRule(i+1, rule)
		for _, subject := range rule.GetSubjects() {
			if who, err := parsePrincipal(subject); err == nil {
				c.exact.add(who.folded(false), compiled)
				c.caseless.add(who.folded(true), compiled)
			}
		}
	}
	for _, rule := range p.GetRetention() {
		c.retention = append(c.retention, compileRetention(rule))
	}
	c.quotas = compileQuotas(p.GetQuotas())
	return c
}

func compileRule(number int, rule *proto.PolicyRule) compiledRule {
	compiled := compiledRule{
		number: number, repositories: compileRepositories(rule.GetRepositories()),
		sparesPrivate: rule.GetSparePrivate(), outsideProjects: rule.GetOutsideProjects(),
	}
	for _, name := range rule.GetRights() {
		if right, err := rightOf(name); err == nil {
			compiled.rights |= right
		}
	}
	compiled.operates = compiled.rights&(Admin|Operate) != 0 && slices.Contains(rule.GetRepositories(), allRepositories)
	compiled.audits = compiled.rights.Has(Audit)
	compiled.bypasses = slices.Contains(rule.GetRights(), RightBypass)
	compiled.reports = slices.Contains(rule.GetRights(), rightReport)
	compiled.rights &= All
	return compiled
}

func compileRepositories(texts []string) []repositoryPattern {
	return compilePatterns(texts, parseRepositoryPattern)
}

// compilePatterns parses texts, and leaves out those that are no patterns.
func compilePatterns[P any](texts []string, parse func(string) (P, error)) (patterns []P) {
	for _, text := range texts {
		if pattern, err := parse(text); err == nil {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// Revision returns the policy's revision: 0 for the default one, and one more with every change.
func (c *Compiled) Revision() uint64 { return c.source.GetRevision() }

// Rights returns what the subject may do in the repository. It allocates only for subjects with many groups or that ignore case.
func (c *Compiled) Rights(who Subject, repository string) (rights Rights) {
	project := c.Project(repository)
	rights = c.projectRights(who, project) | c.projectRobotRights(who, repository)
	c.principals(who, func(p principal, rules []compiledRule) bool {
		for i := range rules {
			if !rules[i].countsAt(repository, project, p) {
				continue
			}
			if !rights.Has(rules[i].rights) && matchesAny(rules[i].repositories, repository) != noPattern {
				rights |= rules[i].rights
			}
		}
		return rights != All
	})
	return rights
}

// AnyRight reports whether any rule or project gives the subject a right, in whatever repository.
func (c *Compiled) AnyRight(who Subject) (found bool) {
	c.principals(who, func(_ principal, rules []compiledRule) bool {
		found = len(rules) > 0
		return !found
	})
	return found || c.anyProjectRight(who)
}

// Administers reports whether any rule gives the subject the right Admin, in whatever repository.
func (c *Compiled) Administers(who Subject) (found bool) {
	c.principals(who, func(_ principal, rules []compiledRule) bool {
		for i := range rules {
			found = found || rules[i].rights.Has(Admin)
		}
		return !found
	})
	return found
}

// Operates reports whether the subject has the right Operate. Rules for everybody, logged in or not, don't give it.
func (c *Compiled) Operates(who Subject) (operates bool) {
	if who.OperateDenied {
		return false
	}
	c.principals(who, func(p principal, rules []compiledRule) bool {
		for i := range rules {
			operates = operates || p.kind != principalAnonymous && rules[i].operates
		}
		return !operates
	})
	return operates
}

// manyGroups is the number of groups above which it pays to remember which patterns have matched.
const manyGroups = 100

// principals calls visit with each name by which rules can refer to the subject, and with those rules, until visit
// returns false.
//
// Rules for "anonymous" count for everybody, so that logging in never takes rights away. "authenticated" means users
// only. Robots get rights only by name or group, since a leaked secret should open as little as possible. The own rules
// of a project's robot are left out, since they count only within limits (projectrights.go).
func (c *Compiled) principals(who Subject, visit func(principal, []compiledRule) bool) {
	index := &c.exact
	if who.IgnoresCase {
		index = &c.caseless
	}
	var visited []bool // patterns, each of which may match thousands of groups
	if len(who.Groups) > manyGroups {
		visited = make([]bool, len(index.patterns))
	}
	next := func(p principal) bool {
		p = p.folded(who.IgnoresCase)
		if !visit(p, index.rules[p]) {
			return false
		}
		for i := range index.patterns {
			of := &index.patterns[i]
			if of.subjects.kind != p.kind || visited != nil && visited[i] || !matchName(of.subjects.name, p.name) {
				continue
			}
			if p.kind == principalRobot && who.Project != "" && !of.subjects.namesProjectRobots() {
				continue
			}
			if who.Workload && GroupPrefix(of.subjects.name) != GroupPrefix(p.name) { // A pattern must spell out the issuer.
				continue
			}
			if p.kind == principalGroup && who.IgnoresCase && LooksLikeDN(p.name) && !mayMatchDN(of.subjects.name) {
				continue
			}
			if !visit(of.subjects, of.rule) {
				return false
			}
			if visited != nil {
				visited[i] = true
			}
		}
		return true
	}
	if !next(principal{kind: principalAnonymous}) || who.Kind == Anonymous {
		return
	}
	switch who.Kind {
	case User:
		if who.IsPerson() && !next(principal{kind: principalAuthenticated}) || !next(principal{principalUser, who.Name}) {
			return
		}
	case Robot:
		name := principal{principalRobot, who.Name}
		if !next(name) || len(who.Own) > 0 && who.Project == "" && !visit(name, who.Own) {
			return
		}
	default: // an unknown kind has no rights
		return
	}
	for _, group := range who.Groups {
		if !next(principal{principalGroup, group}) {
			return
		}
	}
}

// noPattern is what matchesAny returns if no pattern matches.
const noPattern = -1

// matchesAny returns the index of the first pattern that matches.
func matchesAny(patterns []repositoryPattern, repository string) int {
	for i := range patterns {
		if patterns[i].matches(repository) {
			return i
		}
	}
	return noPattern
}

// Grant is one reason why a subject has rights.
type Grant struct {
	// Rule is the number of the rule in the policy, from 1; 0 for one of the subject's own, and for a grant by a project.
	Rule int
	// Subject is the subject as the rule names it, such as "group:team-a".
	Subject string
	// Repositories is the pattern that the repository matches.
	Repositories string
	// Rights are those that the rule gives, including the ones they imply.
	Rights Rights
	// Project is set if a project gives the rights: to a member with Role, or by its Visibility.
	Project, Role, Visibility string
}

// Explain returns the grants that add up to Rights, by rule.
func (c *Compiled) Explain(who Subject, repository string) (grants []Grant) {
	project := c.Project(repository)
	c.principals(who, func(p principal, rules []compiledRule) bool {
		for _, rule := range rules {
			if !rule.countsAt(repository, project, p) {
				continue
			}
			if i := matchesAny(rule.repositories, repository); i != noPattern {
				grants = append(grants, Grant{
					Rule: rule.number, Subject: p.String(),
					Repositories: rule.repositories[i].String(), Rights: rule.rights,
				})
			}
		}
		return true
	})
	return append(grants, c.projectGrants(who, repository)...)
}
