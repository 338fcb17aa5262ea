package access

import (
	"context"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// decision is the answer to a check, with the subject that it is about.
type decision struct {
	access.PolicyCheck
	who policy.Subject
}

// checkNamed runs a check on the image or the repository that a text names.
func (o *Access) checkNamed(
	ctx context.Context, a *api.API, text string, run func(api.ResolvedName) (*decision, error),
) (*access.PolicyCheck, error) {
	name, err := a.ResolveName(ctx, o.Store, text, reference.ToLook)
	if err != nil {
		return nil, err
	}
	check, err := run(name)
	if err != nil {
		return nil, err
	}
	check.Warnings = append(check.Warnings, name.Warnings...)
	return &check.PolicyCheck, nil
}

// decide fills in what a subject may do with the check's image, and why.
func (c *decision) decide(rules *policy.Compiled, who policy.Subject) {
	c.who = who
	c.Rights = rules.Rights(who, c.Repository).String()
	c.Kept = c.Tag != "" && rules.Immutable(c.Repository, c.Tag)
	for _, g := range rules.Explain(who, c.Repository) {
		c.Grants = append(c.Grants, access.PolicyGrant{
			Rule: g.Rule, Subject: g.Subject, Repositories: g.Repositories, Rights: g.Rights.String(), Project: g.Project, Role: g.Role, Visibility: g.Visibility,
		})
	}
}

// warnOfWithheld names the rules that don't count since a project is private. That is for operators only.
func (c *decision) warnOfWithheld(rules *policy.Compiled, who policy.Subject) {
	why := "this is in project " + policy.ProjectName(c.Repository)
	if rules.InPrivateProject(c.Repository) {
		why = "project " + policy.ProjectName(c.Repository) + " is private"
	}
	for _, g := range rules.Withheld(who, c.Repository) {
		c.Warnings = append(c.Warnings, fmt.Sprintf("rule %d lets %s %s in %s, but does not count here, since %s", g.Rule, g.Subject, g.Rights, g.Repositories, why))
	}
}

// checkGroup is CheckPolicy for a user who is in a group, and whom nothing names otherwise.
func (o *Access) checkGroup(
	ctx context.Context, name string, image api.ResolvedName, more []string,
) (*decision, error) {
	who := o.outsiders().subject(policy.GroupPrefix(name))
	who.Groups = withGroups([]string{name}, more, nil)
	asked, err := image.Image()
	if err := errors.Join(o.outsiders().checkNames(policy.Subject{}, who.Groups), err); err != nil {
		return nil, socket.Refusal(err.Error())
	}
	if err := o.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	check := &decision{
		Subject: "group:" + name, Repository: asked.Repository, Tag: asked.Tag, Groups: who.Groups,
		Grants: []access.PolicyGrant{},
	}
	for _, empty := range o.emptyGroups(ctx, []string{name}) {
		check.Warnings = append(check.Warnings, o.People().EmptyGroup(empty.name, empty.nearest))
	}
	rules := o.Store.LocalPolicy()
	check.decide(rules, who)
	check.warnOfWithheld(rules, who)
	return check, nil
}

// checkOwn is CheckPolicy for the caller. Without a permission, the answer is the same whatever is there.
func (o *Access) checkOwn(ctx context.Context, a *api.API, image api.ResolvedName) (*decision, error) {
	asked, err := image.Image()
	if err != nil {
		return nil, err
	}
	if err := o.Store.CatchUpForNames(ctx); err != nil {
		return nil, err
	}
	who, rules := api.CallerOf(ctx), o.Store.LocalPolicy()
	check := &decision{
		Subject: who.Subject.String(), Repository: asked.Repository, Tag: asked.Tag,
		Groups: append([]string{}, who.Subject.Groups...), Grants: []access.PolicyGrant{},
	}
	check.decide(rules, who.Subject)
	switch {
	case who.Method == login.MethodOperator:
		check.Subject, check.Rights, check.Grants = who.Name(), policy.All.String(), []access.PolicyGrant{}
		check.Warnings = []string{"rules don't apply on a node's socket: name a subject to check somebody else"}
	case a.Open():
		check.Rights, check.Grants = policy.All.String(), []access.PolicyGrant{}
		check.Warnings = []string{"nobody logs in here (auth.enabled is false), so everybody may do everything"}
	case a.Operates(ctx):
		check.warnOfWithheld(rules, who.Subject)
	case !rules.Rights(who.Subject, asked.Repository).Has(policy.Pull):
		check.Kept = false
	}
	if hasAccount(who) || who.Subject.Kind == policy.Robot {
		check.Account = "enabled"
	}
	if who.Remark != "" {
		check.Warnings = append(check.Warnings, who.Remark)
	}
	return check, nil
}
