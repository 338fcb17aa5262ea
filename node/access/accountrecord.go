package access

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// applyChange changes the record and returns a password or secret if it generated one.
func applyChange(
	c access.AccountChange, record *atoll.Account, now time.Time, minPasswordLength int,
) (made access.Secret, err error) {
	if c.Disabled != nil {
		record.Disabled = *c.Disabled
	}
	if c.Uninvite && record.Invitation == nil {
		return "", socket.Refusal(record.Name + " has no invitation: it may have been used, so give the user a new password if you doubt by whom")
	}
	if c.Uninvite || record.Disabled { // Enabling a user must not revive a link.
		record.Invitation = nil
	}
	for i, group := range foldNames(c.RemoveGroups) {
		if !slices.Contains(record.Groups, group) {
			return "", trail.RefuseTyped(record.Name+" is not in group ", c.RemoveGroups[i], ": it is "+groupWords(record.Groups))
		}
	}
	if err := checkAccountNames("group", c.AddGroups...); err != nil {
		return "", err
	}
	record.Groups = withGroups(record.Groups, c.AddGroups, c.RemoveGroups)
	if c.Rules != nil {
		if err := setRules(record, *c.Rules); err != nil {
			return "", err
		}
	}
	if c.Revoke != "" {
		if err := revokeSecret(record, c.Revoke); err != nil {
			return "", err
		}
	}
	switch {
	case c.Password != nil:
		return setPassword(record, *c.Password, minPasswordLength)
	case c.Rotate != nil:
		return rotateSecrets(record, now, *c.Rotate)
	}
	return "", nil
}

// setRules gives a robot rights of its own in the place of those that it had.
func setRules(record *atoll.Account, rules []access.AccountRule) error {
	if len(rules) > 0 && record.Kind != atoll.AccountKind_ACCOUNT_KIND_ROBOT {
		return socket.Refusal(record.Name + " is a user, and only robots have permissions of their own: use the policy")
	}
	record.Rules = nil
	for _, rule := range rules {
		record.Rules = append(record.Rules, &atoll.PolicyRule{Repositories: rule.Repositories, Rights: rule.Rights})
	}
	err := policy.CheckOwn(record.Rules)
	if err == nil && record.Project != "" {
		err = policy.CheckProjectOwn(record.Project, record.Rules)
	}
	if err != nil {
		return socket.Refusal(err.Error())
	}
	return nil
}

func accountOf(record *atoll.Account, now time.Time) access.Account {
	account := access.Account{
		Name: record.GetName(), Kind: kindWord(record.GetKind()), Groups: slices.Clone(record.GetGroups()), Disabled: record.GetDisabled(),
		Description: record.GetDescription(), Project: record.GetProject(), Created: time.UnixMilli(record.GetCreatedUnixMs()), Updated: time.UnixMilli(record.GetUpdatedUnixMs()),
	}
	account.CreatedBy, account.NoPassword = record.GetCreatedBy(), account.Kind == access.KindUser &&
		len(record.GetPasswordHash()) == 0
	if until := time.UnixMilli(record.GetInvitation().GetExpiresUnixMs()); now.Before(until) {
		account.InvitedUntil = &until
	}
	if account.Groups == nil {
		account.Groups = []string{}
	}
	for _, rule := range record.GetRules() {
		account.Rules = append(account.Rules, access.AccountRule{Repositories: rule.Repositories, Rights: rule.Rights})
	}
	for _, secret := range record.GetSecrets() {
		s := access.AccountSecret{
			ID: secret.Id, Created: time.UnixMilli(secret.CreatedUnixMs), Description: secret.Description,
		}
		if secret.ExpiresUnixMs != 0 {
			expires := time.UnixMilli(secret.ExpiresUnixMs)
			s.Expires, s.Expired = &expires, !now.Before(expires)
		}
		if account.Kind == access.KindRobot {
			s.Seen = &access.SecretSeen{
				By: append([]string{}, secret.SeenBy...), Unknown: !metadata.IsSeenKnown(secret),
			}
		}
		if len(secret.SeenBy) > 0 {
			s.MadeBy = secret.SeenBy[0]
		}
		account.Secrets = append(account.Secrets, s)
	}
	return account
}

// describe is accountOf with the last use, which has a record of its own.
func (o *Access) describe(record *atoll.Account) access.Account {
	account := accountOf(record, time.Now())
	account.LastUsed = o.lastUse(record)
	return account
}

// lastUse returns nil if no use is known. A failure to read it must not cost an answer with the only copy of a secret.
func (o *Access) lastUse(record *atoll.Account) *time.Time {
	used, err := o.Store.LocalLastUse(record)
	if err != nil {
		o.Log.Warn().Err(err).Str("account", record.GetName()).Msg("could not read when an account was last used")
	}
	if used.IsZero() {
		return nil
	}
	return &used
}

// foldNames returns names in the form in which they are compared.
func foldNames(names []string) []string {
	folded := make([]string, len(names))
	for i, name := range names {
		folded[i], _ = policy.FoldName(name)
	}
	return folded
}

// withGroups adds and removes groups. The result is sorted, without duplicates.
func withGroups(groups, added, removed []string) []string {
	next := foldNames(slices.Concat(groups, added))
	removed = foldNames(removed)
	slices.Sort(next)
	next = slices.Compact(next)
	return slices.DeleteFunc(next, func(group string) bool { return slices.Contains(removed, group) })
}
