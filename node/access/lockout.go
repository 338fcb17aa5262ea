package access

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access/lockout"
	atoll "github.com/atollregistry/atoll/proto"
)

// forcing returns an Access whose changes may lock operators out, if force is true.
func (o *Access) forcing(force bool) *Access {
	with := *o
	with.force = o.force || force
	return &with
}

// IsOutsider reports whether a subject of the policy names a user of the password file, or users of an issuer or of the directory.
func (o *Access) IsOutsider(subject string) bool {
	kind, name, _ := strings.Cut(subject, ":")
	folded, _ := policy.FoldName(name)
	return o.outsiders().isFromIssuer(name) || kind == access.KindUser && len(o.Htpasswd.Hidden(folded)) > 0
}

// guardLockout refuses what edit makes of the policy and the accounts, if that locks operators out. With force it warns instead.
func (o *Access) guardLockout(ctx context.Context, edit func(*lockout.Access)) (warnings []string, err error) {
	before := lockout.Access{Accounts: map[string]*atoll.Account{}, IsOutsider: o.IsOutsider}
	if before.Policy, err = o.Store.Policy(ctx); err != nil {
		return nil, err
	}
	if err := o.Store.VisitLocalAccounts(func(account *atoll.Account) { before.Accounts[account.GetName()] = account }); err != nil {
		return nil, fmt.Errorf("list accounts: %w", err)
	}
	after := before
	after.Accounts = maps.Clone(before.Accounts)
	edit(&after)
	switch reason := lockout.Check(api.CallerOf(ctx), before, after); {
	case reason == nil:
		return nil, nil
	case o.force:
		return []string{reason.Error() + ": commands with --data can give the permission back"}, nil
	default:
		return nil, &api.Error{Status: http.StatusConflict, Code: "lockout", Message: fmt.Sprintf("nothing was changed, since %v: %s", reason, lockout.Advice)}
	}
}

// guardAccount is guardLockout for the change of one account. next is nil for its removal.
func (o *Access) guardAccount(ctx context.Context, old, next *atoll.Account) ([]string, error) {
	if !o.Store.LocalPolicy().Operates(metadata.SubjectOf(old)) {
		return nil, nil
	}
	return o.guardLockout(ctx, func(after *lockout.Access) {
		delete(after.Accounts, old.GetName())
		if next != nil {
			after.Accounts[old.GetName()] = next
		}
	})
}
