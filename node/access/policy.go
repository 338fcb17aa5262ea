package access

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/node/access/lockout"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// Policy returns the policy.
func (o *Access) Policy(ctx context.Context) (*access.Policy, error) {
	current, err := o.Store.Policy(ctx)
	if err != nil {
		return nil, err
	}
	answer := &access.Policy{Revision: current.Revision, Text: string(policy.StoredText(textOf(current)))}
	if current.UpdatedUnixMs != 0 {
		answer.Updated = new(time.UnixMilli(current.UpdatedUnixMs))
	}
	return answer, nil
}

// textOf returns the text as written, or formats the policy if it has none.
func textOf(p *atoll.Policy) []byte {
	if len(p.Text) > 0 {
		return p.Text
	}
	return policy.Format(p)
}

// SetPolicy replaces the policy. Once it returns, every node applies the new one.
func (o *Access) SetPolicy(ctx context.Context, next access.NewPolicy) (*access.PolicyChange, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	change, err := o.setPolicy(ctx, next)
	if err != nil || change.Changed {
		diff := ""
		if change != nil {
			diff = change.Diff
		}
		o.RecordChange(ctx, "policy set", "policy", diff, err)
	}
	return change, err
}

func (o *Access) setPolicy(ctx context.Context, next access.NewPolicy) (*access.PolicyChange, error) {
	current, err := o.Store.Policy(ctx)
	if err != nil {
		return nil, err
	}
	parsed, err := policy.Draft{Text: []byte(next.Text), Stored: current}.Parse()
	if err != nil {
		return nil, socket.Refusal(err.Error())
	}
	if next.Revision != nil && *next.Revision != current.Revision {
		return nil, socket.Refusal(fmt.Sprintf("the policy is at revision %d, not %d: somebody changed it since you read it ('atoll policy show')", current.Revision, *next.Revision))
	}
	change := &access.PolicyChange{Revision: current.Revision, Diff: policy.Diff(current, parsed)}
	change.Warnings, err = o.forcing(next.Force || next.DryRun).guardLockout(ctx, func(after *lockout.Access) { after.Policy = parsed })
	if err != nil {
		return nil, err
	}
	if policy.Compile(parsed).AnyRight(policy.Subject{}) && !policy.Compile(current).AnyRight(policy.Subject{}) {
		change.Warnings = append(change.Warnings, "this policy grants permissions to clients that have not logged in")
	}
	change.Warnings = append(change.Warnings, policy.DoubtDropped("the policy", current, parsed)...)
	idle, err := o.idleWarnings(ctx, current, parsed)
	if err != nil {
		return nil, err
	}
	patterns, err := o.patternWarnings(ctx, parsed)
	if err != nil {
		return nil, err
	}
	change.Warnings = slices.Concat(change.Warnings, idle, o.doubtRules(ctx, current, parsed), patterns, policy.DoubtRetentionTimes(parsed))
	change.Warnings = append(change.Warnings, yamltext.DoubtValues(next.Text)...)
	var effects gates.Effects
	if o.Previewer != nil {
		effects, err = o.Previewer.Preview(ctx, gates.Change{Policy: parsed})
	}
	if err != nil {
		return nil, err
	}
	if change.StopsImages = len(effects.Stopped) > 0; change.StopsImages && !next.DryRun && !next.StopImages {
		return nil, gates.WouldStop(effects.Stopped)
	}
	change.Warnings = append(change.Warnings, effects.Warnings()...)
	if next.DryRun || bytes.Equal(textOf(current), parsed.Text) {
		return change, nil
	}
	if err := o.Store.PutPolicy(ctx, current.Revision, parsed); err != nil {
		return nil, explainAccess(err)
	}
	change.Revision, change.Changed = current.Revision+1, true
	change.Warnings = append(change.Warnings, o.unconfirmed(ctx)...)
	return change, nil
}

func (o *Access) checkSubject(
	ctx context.Context, subject string, image api.ResolvedName, groups []string,
) (*decision, error) {
	if name, is := policy.GroupOf(subject); is {
		return o.checkGroup(ctx, name, image, groups)
	}
	if _, err := o.Store.LocalAccount(subject); err == nil || o.outsiders().isFromIssuer(subject) { // It is a name to log in with.
		subject = o.Store.LocalSubjectName(subject)
	}
	who, err := policy.ParseSubject(subject)
	if err == nil {
		err = o.outsiders().checkNames(who, groups)
	}
	asked, imageErr := image.Image()
	if err := errors.Join(err, imageErr); err != nil {
		return nil, socket.Refusal(err.Error())
	}
	repository := asked.Repository
	if err := o.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	check := &decision{Subject: who.String(), Repository: repository, Tag: asked.Tag, Grants: []access.PolicyGrant{}}
	switch record, err := o.Store.LocalAccount(who.Name); {
	case errors.Is(err, metadata.ErrAccountUnknown): // a user of the password file or of another issuer
	case err != nil:
		return nil, err
	case metadata.SubjectOf(record).Kind == who.Kind:
		who, check.Account = metadata.SubjectOf(record), "enabled"
		if record.Disabled {
			check.Account = "disabled"
		}
	case who.Kind == policy.User && o.outsiders().canBeUser(who.Name): // A robot hides nobody who logs in without an account.
	case who.Kind != policy.Anonymous:
		check.Namesake = metadata.SubjectOf(record).String()
		check.Warnings = append(check.Warnings, fmt.Sprintf("%s is a %s: ask about %s", record.Name, kindWord(record.Kind), check.Namesake))
	}
	ofPod, err := login.GroupsOfPod(o.Store, subject)
	if err != nil {
		return nil, socket.Refusal(err.Error())
	}
	who.Groups = append(who.Groups, ofPod...)
	who.Groups, who.IgnoresCase = withGroups(who.Groups, groups, nil), o.External.isFromDirectory(who.Name)
	who.Workload = o.outsiders().isWorkload(who.Name)
	check.Groups = slices.Concat([]string{}, who.Groups)
	compiled := o.Store.LocalPolicy()
	if check.Account == "enabled" && !compiled.AnyRight(who) {
		check.Warnings = append(check.Warnings, mayDoNothing(who))
	}
	check.decide(compiled, who)
	check.warnOfWithheld(compiled, who)
	if compiled.Reports(who) {
		check.Warnings = append(check.Warnings, "the permission report also lets it keep the images that it may pull from being deleted by rules")
	}
	if compiled.BypassesGates(who, repository) {
		check.Warnings = append(check.Warnings, "the permission bypass-gates also lets it read the images that gates and bans refuse there")
	}
	return check, nil
}
