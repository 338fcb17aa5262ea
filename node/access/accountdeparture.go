package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// disableRounds bounds how often a departure looks again for robots: until it is disabled, each can make more.
const disableRounds = 10

func (o *Access) depart(ctx context.Context, d access.Departure) (*access.Departed, error) {
	who, missing, err := o.leaver(ctx, d)
	if err != nil {
		return nil, err
	}
	done := &access.Departed{Name: who.Name, Gone: missing != nil}
	if d.DryRun || done.Gone {
		done.Leftovers, err = o.leftovers(ctx, who)
	} else {
		err = o.takeAccess(ctx, d, done)
	}
	switch left := done.Leftovers; {
	case err != nil:
		return nil, err
	case done.Gone && (!d.DisableRobots && !d.DryRun || left == nil || len(left.Robots)+len(left.Webhooks)+len(left.Roles) == 0):
		return nil, missing // A misspelt name must not look as if all were well.
	case d.DisableRobots && d.DryRun:
		done.Disabled = left.EnabledRobots()
	case d.DisableRobots:
		err = o.disableRobots(ctx, who, done)
	}
	if d.Action == access.DepartRemove && !done.Gone {
		o.markRemoved(done.Leftovers, who)
	}
	return done, err
}

// leaver returns who leaves. missing is the refusal for an account that is not there, or not for the caller to know of.
func (o *Access) leaver(ctx context.Context, d access.Departure) (who policy.Subject, missing, err error) {
	if d.Action == access.DepartLogout {
		if d.Kind != access.KindUser {
			return who, nil, socket.Refusal("every robot has an account: disable it, and its logins end")
		}
		who, err = o.outsider(ctx, d.Name)
		return who, nil, err
	}
	switch record, err := o.accounts().Account(ctx, d.Name); {
	case errors.Is(err, metadata.ErrAccountUnknown):
		missing = noAccount(d.Kind, d.Name)
	case err != nil:
		return who, nil, err
	default:
		if missing = checkKind(record, d.Kind); missing == nil {
			return metadata.SubjectOf(record), nil, nil
		}
	}
	if who, isKnown := o.removableOutsider(ctx, d.Kind, d.Name); isKnown && d.Action == access.DepartRemove {
		return who, nil, nil
	}
	if !metadata.IsAccountName(d.Name) {
		return who, nil, missing
	}
	name, _ := policy.FoldName(d.Name)
	who, err = policy.ParseSubject(d.Kind + ":" + name)
	return who, missing, err
}

// takeAccess does a departure's action.
func (o *Access) takeAccess(ctx context.Context, d access.Departure, done *access.Departed) (err error) {
	answer := &access.AccountAnswer{}
	switch d.Action {
	case access.DepartLogout:
		var ended *access.LoginsEnded
		if ended, err = o.EndLogins(ctx, d.Name); err == nil {
			done.Sessions, answer.Leftovers, answer.Warnings = ended.Sessions, ended.Leftovers, append(ended.Warnings(), o.unconfirmed(ctx)...)
		}
	case access.DepartRemove:
		answer, err = o.RemoveAccount(ctx, d.Kind, d.Name)
	default:
		answer, err = o.ChangeAccount(ctx, d.Name, access.AccountChange{Kind: d.Kind, Disabled: new(true)})
	}
	if err == nil {
		done.Leftovers, done.Warnings = answer.Leftovers, answer.Warnings
	}
	return err
}

// disableRobots disables the robots whose secrets somebody has seen, and brings the answer up to date. One that fails does not keep the others enabled.
func (o *Access) disableRobots(ctx context.Context, who policy.Subject, done *access.Departed) error {
	var roles []access.LeftRole // Those of a removed account can't be looked up again.
	if done.Leftovers != nil {
		roles = done.Leftovers.Roles
	}
	quietly := *o
	quietly.quiet = true
	var failure error
	for range disableRounds {
		left, err := o.leftovers(ctx, who)
		if err != nil {
			return o.unfinished(who, err)
		}
		enabled := left.EnabledRobots()
		if len(enabled) == 0 {
			done.Leftovers = withRoles(left, roles)
			return nil
		}
		for _, name := range enabled {
			answer, err := quietly.ChangeAccount(ctx, name,
				access.AccountChange{Kind: access.KindRobot, Disabled: new(true)})
			if err == nil {
				done.Disabled, done.Warnings = append(done.Disabled, name), append(done.Warnings, answer.Warnings...)
			} else if failure = err; errors.Is(err, metadata.ErrUnavailable) || ctx.Err() != nil {
				return o.unfinished(who, err)
			}
		}
	}
	return o.unfinished(who, failure)
}

// unfinished says that robots are still enabled. failure is nil if new ones keep coming.
func (o *Access) unfinished(who policy.Subject, failure error) error {
	message := fmt.Sprintf("%s has lost its access, but not all robots are disabled yet, so repeat this", who.Name)
	if failure != nil {
		o.Log.Warn().Err(failure).Stringer("subject", who).Msg("could not disable all robots whose secrets it has seen")
	}
	if said := api.ErrorOf(failure); said != nil {
		message += ": " + said.Message
	}
	return &api.Error{Status: http.StatusConflict, Code: "unfinished", Message: message}
}

func withRoles(l *access.Leftovers, roles []access.LeftRole) *access.Leftovers {
	if l == nil && len(roles) == 0 {
		return nil
	}
	if l == nil {
		l = &access.Leftovers{}
	}
	l.Roles = roles
	return l
}

// deleteWithRights deletes an account with its roles and rules, and tells what it leaves behind. The rights go first, so that an
// interruption leaves an account, whose removal can be repeated. A robot that removes itself may need its role for that, and goes first.
func (o *Access) deleteWithRights(
	ctx context.Context, who policy.Subject, remove func() error, answer *access.AccountAnswer,
) error {
	left, err := o.leftovers(ctx, who)
	if err != nil {
		return err
	}
	consequences, err := o.removalNotes(ctx, who)
	if err != nil {
		return err
	}
	steps := []func() error{
		func() error {
			projects, err := o.Store.EndMemberships(ctx, who)
			for _, project := range projects {
				o.RecordChange(ctx, "project member remove", project, who.String()+", along with the account", nil)
			}
			return err
		},
		func() error {
			changes, err := o.Store.EndRulesOf(ctx, who)
			if changes != "" {
				o.RecordChange(ctx, "policy set", "", changes+"along with "+who.String(), err)
				consequences = append(consequences, "the rules of the policy no longer name "+who.String())
			}
			return err
		},
		remove,
	}
	if o.team != nil && o.team.who.String() == who.String() {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	o.markRemoved(left, who)
	answer.Leftovers, answer.Warnings = left, append(answer.Warnings, consequences...)
	return nil
}

// removalNotes names to an operator the mirrors that pause with an account, and the tokens of sites that outlast it.
func (o *Access) removalNotes(ctx context.Context, who policy.Subject) (notes []string, _ error) {
	if o.team != nil || o.Store.Level() < metadata.TombstonesLevel {
		return nil, nil
	}
	for _, mirror := range o.Store.LocalMirrors() {
		switch {
		case mirror.GetPaused():
		case mirror.GetAccount() == who.String():
			notes = append(notes, fmt.Sprintf("mirror %s is paused along with the account: whoever runs 'atoll mirror resume %[1]s' takes it over", mirror.GetName()))
		case mirror.GetAccount() == "" && mirror.GetPushes():
			notes = append(notes, fmt.Sprintf("mirror %s goes on sending to %s, and has no author on record: "+
				"'atoll mirror pause %[1]s' stops it", mirror.GetName(), mirror.GetUrl()))
		}
	}
	tokens, err := o.leftTokens(ctx, &inquiry{now: o.Now(), theirs: map[string]bool{who.String(): true}})
	tokens = slices.DeleteFunc(tokens, func(token string) bool { return strings.HasPrefix(token, "join token") })
	if len(tokens) > 0 {
		notes = append(notes, "other sites go on using these tokens, which the account has made: "+
			strings.Join(tokens, ", ")+"; replace them if it may have kept one")
	}
	return notes, err
}
