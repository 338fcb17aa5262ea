package access

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/operator/trail"
	atoll "github.com/atollregistry/atoll/proto"
)

// String describes the account without any secret, for the audit log.
func (n NewAccount) String() string {
	text := fmt.Sprintf("groups %q", n.Groups)
	if len(n.Rules) > 0 {
		text += "; rights of its own: " + ruleWords(n.Rules)
	}
	if n.Invite != nil {
		text += fmt.Sprintf("; invited for %v", n.Invite.life())
	}
	return text
}

// String describes the change without any secret, for the audit log.
func (c AccountChange) String() string {
	text := ""
	add := func(format string, args ...any) { text += fmt.Sprintf(format, args...) + "; " }
	if c.Disabled != nil {
		add("disabled %v", *c.Disabled)
	}
	if len(c.AddGroups)+len(c.RemoveGroups) > 0 {
		add("groups +%q -%q", c.AddGroups, c.RemoveGroups)
	}
	if c.Rules != nil {
		add("rights of its own: %s", ruleWords(*c.Rules))
	}
	if c.Password != nil {
		add("new password")
	}
	if c.Uninvite {
		add("invitation revoked")
	}
	if c.Invite != nil {
		add("invited for %v", c.Invite.life())
	}
	if c.Rotate != nil {
		add("new secret, old ones valid for %v", c.Rotate.Keep)
	}
	if c.Revoke != "" {
		add("secret %q revoked", c.Revoke)
	}
	if text == "" {
		return "nothing"
	}
	return text[:len(text)-len("; ")]
}

// apply changes the record and returns a password or secret if it generated one.
func (c AccountChange) apply(record *atoll.Account, now time.Time, minPasswordLength int) (made Secret, err error) {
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
func setRules(record *atoll.Account, rules []AccountRule) error {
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

// ruleWords lists rules in one line.
func ruleWords(rules []AccountRule) string {
	words := make([]string, len(rules))
	for i, rule := range rules {
		words[i] = rule.String()
	}
	return strings.Join(words, "; ")
}

func accountOf(record *atoll.Account, now time.Time) Account {
	account := Account{
		Name: record.GetName(), Kind: kindWord(record.GetKind()), Groups: slices.Clone(record.GetGroups()), Disabled: record.GetDisabled(),
		Description: record.GetDescription(), Project: record.GetProject(), Created: time.UnixMilli(record.GetCreatedUnixMs()), Updated: time.UnixMilli(record.GetUpdatedUnixMs()),
	}
	account.CreatedBy, account.NoPassword = record.GetCreatedBy(), account.Kind == KindUser && len(record.GetPasswordHash()) == 0
	if until := time.UnixMilli(record.GetInvitation().GetExpiresUnixMs()); now.Before(until) {
		account.InvitedUntil = &until
	}
	if account.Groups == nil {
		account.Groups = []string{}
	}
	for _, rule := range record.GetRules() {
		account.Rules = append(account.Rules, AccountRule{Repositories: rule.Repositories, Rights: rule.Rights})
	}
	for _, secret := range record.GetSecrets() {
		s := AccountSecret{ID: secret.Id, Created: time.UnixMilli(secret.CreatedUnixMs), Description: secret.Description}
		if secret.ExpiresUnixMs != 0 {
			expires := time.UnixMilli(secret.ExpiresUnixMs)
			s.Expires, s.Expired = &expires, !now.Before(expires)
		}
		if account.Kind == KindRobot {
			s.Seen = &SecretSeen{By: append([]string{}, secret.SeenBy...), Unknown: !metadata.IsSeenKnown(secret)}
		}
		if len(secret.SeenBy) > 0 {
			s.MadeBy = secret.SeenBy[0]
		}
		account.Secrets = append(account.Secrets, s)
	}
	return account
}

// describe is accountOf with the last use, which has a record of its own.
func (o *Access) describe(record *atoll.Account) Account {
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
