package policy

import "slices"

// Manager says which robots somebody may manage: those that may do nothing that they may not do.
type Manager struct {
	policy *Compiled
	who    Subject
	// where are the repositories in which rules give the manager each right. shared are those that count in internal and public
	// projects too, and named those that count in all projects.
	where, shared, named map[Rights][]repositoryPattern
}

// bypassKey stands for RightBypass in a Manager's maps, since Rights has no bit for it.
const bypassKey Rights = 0

// Manager returns what the subject may manage by the rules of this policy. Roles don't count: owners manage what belongs to their
// project (Compiled.Owns).
func (c *Compiled) Manager(who Subject) *Manager {
	m := &Manager{policy: c, who: who}
	m.where, m.shared, m.named = map[Rights][]repositoryPattern{}, map[Rights][]repositoryPattern{}, map[Rights][]repositoryPattern{}
	c.principals(who, func(p principal, rules []compiledRule) bool {
		for i := range rules {
			for _, known := range rightNames {
				if rules[i].rights.Has(known.right) {
					m.grant(known.right, p, &rules[i])
				}
			}
			if rules[i].bypasses && p.kind != principalAnonymous {
				m.grant(bypassKey, p, &rules[i])
			}
		}
		return true
	})
	return m
}

func (m *Manager) grant(right Rights, to principal, rule *compiledRule) {
	m.where[right] = append(m.where[right], rule.repositories...)
	if !rule.outsideProjects {
		m.shared[right] = append(m.shared[right], rule.repositories...)
	}
	if rule.reachesPrivate(to) {
		m.named[right] = append(m.named[right], rule.repositories...)
	}
}

// has reports whether the manager has a right in all repositories that a pattern can match.
func (m *Manager) has(right Rights, pattern *repositoryPattern) bool {
	switch {
	case !covers(m.where[right], pattern):
		return false
	case m.policy.entersPrivate(pattern):
		return covers(m.named[right], pattern)
	}
	return covers(m.shared[right], pattern) || !m.policy.entersProject(pattern, anyProject)
}

// Manages reports whether the manager may manage a robot: whoever gets its secret can do what it can. Whoever owns a project manages its
// robots, unless the policy puts one above rules that bind the owner. Any other robot must have rights of its own, and all of them where
// they have the right Admin. By rules of the policy, it must have no right that they do not have themselves.
func (m *Manager) Manages(robot Subject) bool {
	if robot.Project != "" {
		return m.policy.Owns(m.who, robot.Project) && m.everyRuleOf(robot, m.hasPrivilegesOf)
	}
	if robot.Kind != Robot || len(robot.Own) == 0 || m.Beyond(robot.Own) != "" {
		return false
	}
	return m.everyRuleOf(robot, m.hasAllOf)
}

// everyRuleOf reports whether something holds of all rules of the policy that apply to a robot.
func (m *Manager) everyRuleOf(robot Subject, holds func(*compiledRule, principal) bool) bool {
	robot.Own = nil
	within := true
	m.policy.principals(robot, func(p principal, rules []compiledRule) bool {
		for i := range rules {
			within = within && holds(&rules[i], p)
		}
		return within
	})
	return within
}

// hasAllOf reports whether the manager has every permission that a rule gives to a principal.
func (m *Manager) hasAllOf(rule *compiledRule, to principal) bool {
	if rule.sparesPrivate || rule.outsideProjects { // The manager needs nothing in the projects that the rule spares.
		m = m.policy.asSeenBy(rule, to).Manager(m.who)
	}
	return m.hasPrivilegesOf(rule, to) && m.lacks(rule.rights, rule.repositories) == ""
}

// hasPrivilegesOf is hasAllOf for the permissions that lift an operator's rules: to operate, to audit, and to bypass gates.
func (m *Manager) hasPrivilegesOf(rule *compiledRule, to principal) bool {
	operates := (rule.operates || rule.audits && !m.policy.Audits(m.who)) && to.kind != principalAnonymous
	return (!operates || m.policy.Operates(m.who)) && m.lacksBypass(rule, to) == ""
}

// lacksBypass returns a pattern in which a rule lets a principal bypass gates, and the manager may not; empty for none.
func (m *Manager) lacksBypass(rule *compiledRule, to principal) string {
	if !rule.bypasses || to.kind == principalAnonymous {
		return ""
	}
	for i := range rule.repositories {
		if !m.has(bypassKey, &rule.repositories[i]) {
			return rule.repositories[i].String()
		}
	}
	return ""
}

// HasRolesOf reports whether the manager may do all that projects let a robot do as their member. It is asked of new robots only: if
// Manages asked it, any owner could take a robot from its manager by making it a member.
func (m *Manager) HasRolesOf(robot Subject) bool {
	return !slices.ContainsFunc(m.policy.Memberships(robot), func(role Membership) bool {
		return !m.policy.RightsInProject(m.who, role.Project).Has(RightsOfRole(role.Role))
	})
}

// Beyond returns a pattern of a robot's own rules that matches repositories in which the manager does not have the right Admin; empty for none.
func (m *Manager) Beyond(own Own) string {
	for i := range own {
		if pattern := m.lacks(Admin, own[i].repositories); pattern != "" {
			return pattern
		}
	}
	return ""
}

// Outside returns one of the patterns that matches repositories in which the manager does not have the right Admin; empty for none.
func (m *Manager) Outside(patterns []string) string {
	for _, text := range patterns {
		if pattern, err := parseRepositoryPattern(text); err != nil || !m.has(Admin, &pattern) {
			return text
		}
	}
	return ""
}

// lacks returns a pattern that matches repositories in which the manager does not have all of the rights; empty for none.
func (m *Manager) lacks(rights Rights, repositories []repositoryPattern) string {
	for i := range repositories {
		for _, known := range rightNames {
			if rights.Has(known.right) && !m.has(known.right, &repositories[i]) {
				return repositories[i].String()
			}
		}
	}
	return ""
}

// Gain describes one thing that a subject may do by this policy and not by an earlier one, like "push in team/**". It returns an
// empty string if there is none.
func (c *Compiled) Gain(who Subject, earlier *Compiled) (gain string) {
	if c.Operates(who) && !earlier.Operates(who) {
		return "operate the cluster"
	}
	if c.Audits(who) && !earlier.Audits(who) && !earlier.Operates(who) {
		return "audit the cluster"
	}
	had := earlier.Manager(who)
	c.principals(who, func(p principal, rules []compiledRule) bool {
		for i := 0; i < len(rules) && gain == ""; i++ {
			before := had
			if had.lacks(rules[i].rights, rules[i].repositories) != "" || rules[i].bypasses { // Nothing is gained where the rule does not count.
				before = earlier.asSeenBy(&rules[i], p).Manager(who)
			}
			if pattern := before.lacksBypass(&rules[i], p); pattern != "" {
				gain = RightBypass + " in " + pattern
			} else if pattern := before.lacks(rules[i].rights, rules[i].repositories); pattern != "" {
				gain = rules[i].rights.String() + " in " + pattern
			}
		}
		return gain == ""
	})
	return gain
}
