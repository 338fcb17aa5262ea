package access

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access/lockout"
)

// A user of an issuer, a directory or a password file has no account here, but has roles, rules, webhooks and mirrors.
// Their source may give the name to somebody else, so an operator removes them like any other user.

// removableOutsider returns the user without an account who has a name, if anything here knows of them.
func (o *Access) removableOutsider(ctx context.Context, kind, name string) (_ policy.Subject, isKnown bool) {
	if kind != access.KindUser || o.team != nil || o.Store.Level() < metadata.TombstonesLevel {
		return policy.Subject{}, false
	}
	who, err := o.outsider(ctx, name)
	if err != nil {
		return who, false
	}
	stored, err := o.Store.Policy(ctx)
	if err != nil {
		return who, false
	}
	// With an error it differs too, and the removal reports that.
	without, _ := policy.WithoutSubjects(stored, who.IsNamedBy)
	hasRole := len(o.Store.LocalPolicy().Memberships(who)) > 0
	return who, o.Htpasswd.Lists(who.Name) || o.hasLastLogin(who) || hasRole || without != stored
}

func (o *Access) removeOutsider(ctx context.Context, who policy.Subject) (*access.AccountAnswer, error) {
	stored, err := o.Store.Policy(ctx)
	if err != nil {
		return nil, err
	}
	without, err := policy.WithoutSubjects(stored, who.IsNamedBy)
	if err != nil {
		return nil, err
	}
	answer := &access.AccountAnswer{Account: access.Account{Name: who.Name, Kind: access.KindUser}}
	answer.Warnings, err = o.guardLockout(ctx, func(after *lockout.Access) { after.Policy = without })
	if err != nil {
		return nil, err
	}
	remove := func() error {
		if _, err := o.Store.EndLogins(ctx, who.String()); err != nil {
			return err
		}
		return o.Store.RemoveOutsider(ctx, who)
	}
	if err := o.deleteWithRights(ctx, who, remove, answer); err != nil {
		return nil, explainAccess(err)
	}
	answer.Warnings = append(answer.Warnings, o.unconfirmed(ctx)...)
	return answer, nil
}

// whyLineIsIgnored says why a user of the password file can't log in; empty if they can, or are none.
func (o *Access) whyLineIsIgnored(name string) string {
	subject := policy.FoldSubject("user:" + name)
	removal, _ := o.Store.LocalTombstone(metadata.AccountTombstone(subject)) // A damaged state ends the node.
	if removal == nil || !o.Htpasswd.Lists(o.spelling(name)) {
		return ""
	}
	return "the user was removed, so the line in the password file is ignored: " +
		"'atoll cluster tombstone lift " + subject + "' lets it work again"
}
