package policy

import (
	"cmp"
	"slices"
)

// Match is a rule that applies to a subject.
type Match struct {
	// Rule is the number of the rule in the policy, from 1; 0 for one of the subject's own.
	Rule int
	// Subject is the first of the rule's subjects that stands for it, in the form in which it is compared.
	Subject string
	// Repositories are the rule's patterns.
	Repositories []string
	// Rights are those that the rule gives, including the ones they imply.
	Rights Rights
	// SparesPrivate says that the rule has spare-private, and OutsideProjects that it has outside-projects.
	SparesPrivate, OutsideProjects bool
}

// Matches returns the rules that apply to the subject in whatever repository, in the order of the policy.
func (c *Compiled) Matches(who Subject) (matches []Match) {
	seen := map[int]bool{}
	add := func(p principal, rules []compiledRule) bool {
		for _, rule := range rules {
			if rule.number != 0 && seen[rule.number] {
				continue
			}
			seen[rule.number] = true
			match := Match{Rule: rule.number, Subject: p.String(), Rights: rule.rights, SparesPrivate: rule.sparesPrivate, OutsideProjects: rule.outsideProjects}
			if rule.operates && p.kind != principalAnonymous {
				match.Rights |= Operate
			}
			if rule.audits && p.kind != principalAnonymous {
				match.Rights |= Audit
			}
			for i := range rule.repositories {
				match.Repositories = append(match.Repositories, rule.repositories[i].String())
			}
			matches = append(matches, match)
		}
		return true
	}
	c.principals(who, add)
	if who.Project != "" {
		add(principal{principalRobot, who.Name}, who.Own)
	}
	slices.SortStableFunc(matches, func(a, b Match) int { return cmp.Compare(a.Rule, b.Rule) })
	return matches
}

// NeededGroups returns those of the subject's groups that give it the same rights under this policy as all of them: one for each rule,
// and one for each project.
func (c *Compiled) NeededGroups(who Subject) (needed []string) {
	type reach struct {
		rule  int
		broad bool // A group that only "group:*" stands for opens no private project.
	}
	seen, members := map[reach]bool{}, map[string]bool{}
	for _, m := range c.Memberships(who) {
		members[m.Subject] = true
	}
	for _, group := range who.Groups {
		adds := members[principal{principalGroup, group}.folded(who.IgnoresCase).String()]
		who.Groups = []string{group}
		c.principals(who, func(p principal, rules []compiledRule) bool {
			for _, rule := range rules {
				if by := (reach{rule.number, p.isBroad()}); p.kind == principalGroup && !seen[by] {
					seen[by], adds = true, true
				}
			}
			return true
		})
		if adds {
			needed = append(needed, group)
		}
	}
	return needed
}
