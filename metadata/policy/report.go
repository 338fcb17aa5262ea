package policy

import (
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// rightReport is the right to report running images. It includes Pull. A reporter holds all that it may pull, by whatever rule.
const rightReport = "report"

// Reports reports whether the subject may report running images. Rules for everybody, logged in or not, don't allow that.
func (c *Compiled) Reports(who Subject) (reports bool) {
	c.principals(who, func(p principal, rules []compiledRule) bool {
		reports = p.kind != principalAnonymous && slices.ContainsFunc(rules, func(rule compiledRule) bool { return rule.reports })
		return !reports
	})
	return reports
}

// HasReport reports whether a policy names that right, which releases before 0.6.0 do not know.
func HasReport(p *proto.Policy) bool {
	return slices.ContainsFunc(p.GetRules(), func(rule *proto.PolicyRule) bool { return slices.Contains(rule.GetRights(), rightReport) })
}
