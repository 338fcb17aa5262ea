package policy

import (
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// Audits reports whether the subject has the right Audit. Rules for everybody, logged in or not, don't give it.
func (c *Compiled) Audits(who Subject) (audits bool) {
	c.principals(who, func(p principal, rules []compiledRule) bool {
		audits = p.kind != principalAnonymous && slices.ContainsFunc(rules, func(rule compiledRule) bool { return rule.audits })
		return !audits
	})
	return audits && !who.OperateDenied
}

// HasAudit reports whether a policy names that right, which releases before 0.6.0 do not know.
func HasAudit(p *proto.Policy) bool {
	return slices.ContainsFunc(p.GetRules(), func(rule *proto.PolicyRule) bool { return slices.Contains(rule.GetRights(), Audit.String()) })
}
