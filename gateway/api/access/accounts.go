// Package access declares the routes about accounts, logins and the policy. Their handlers are in node/access.
package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about accounts. In an audit event, KIND is user or robot.
var (
	ListAccounts = api.Op[OfKind, []Account]{
		ID: "listAccounts", Method: "GET", Path: "/accounts",
		Needs: api.NeedsAdmin, On: managesKind,
		Summary: "All accounts of a kind that you may manage.",
	}
	CreateAccount = api.Op[api.Body[NewAccount], AccountAnswer]{
		ID: "createAccount", Method: "POST", Path: "/accounts",
		Needs: api.NeedsAdmin, On: managesKind.And(api.InHandler("project")), Audit: "KIND add", OwnAudit: true,
		Summary: "Make an account. A password or secret that atoll makes is shown once.",
	}
	GetAccount = api.Op[OfAccount, Account]{
		ID: "getAccount", Method: "GET", Path: "/accounts/{name}",
		Needs: api.NeedsAdmin, On: managesKind,
		Summary: "One account.",
	}
	ChangeAccount = api.Op[ChangeAccountInput, AccountAnswer]{
		ID: "changeAccount", Method: "PATCH", Path: "/accounts/{name}",
		Needs: api.NeedsAdmin, On: managesKind, Audit: "KIND change", OwnAudit: true,
		Summary: "Change an account.",
	}
	RemoveAccount = api.Op[OfAccount, AccountAnswer]{
		ID: "removeAccount", Method: "DELETE", Path: "/accounts/{name}",
		Needs: api.NeedsAdmin, On: managesKind, Audit: "KIND remove", OwnAudit: true,
		Summary: "Remove an account, and its roles in projects. Its sessions and tokens are revoked at once.",
	}
	AcceptInvitation = api.Op[api.Body[Acceptance], Accepted]{
		ID: "acceptInvitation", Method: "POST", Path: "/invitations/accept",
		Needs: api.NeedsNothing, Audit: "user password", OwnAudit: true,
		Summary: "Set your password by an invitation, which is then used up.",
	}
)

// managesKind requires the operate permission for all accounts but robots.
var managesKind = api.Require("kind", func(ctx context.Context, g api.Group, kind string) error {
	if kind == KindRobot || g.API.Operates(ctx) {
		return nil
	}
	who := api.CallerOf(ctx)
	who.Remark = g.API.Remark(ctx)
	return api.Denied("%s",
		who.Explained(who.Name()+" may manage robots only: managing other accounts requires the operate permission"))
})

// Kinds of accounts.
const (
	// KindUser is a person's account, with a password.
	KindUser = "user"
	// KindRobot is a program's account, with generated secrets.
	KindRobot = "robot"
)

// MadeByInit is the description of the first administrator. Until somebody changes that user, it gives way to its
// namesake in a backup.
const MadeByInit = "first administrator of the cluster"

// OfKind has a request say which accounts it is about.
type OfKind struct {
	Kind string `query:"kind" enum:"user,robot" default:"user" doc:"Users are people, robots are programs."`
}

// Named has a request name an account.
type Named struct {
	Name string `path:"name" doc:"The account's name."`
}

// OfAccount is the input of GetAccount and RemoveAccount.
type OfAccount struct {
	Kind string `query:"kind" enum:"user,robot" default:"user" doc:"Users are people, robots are programs."`
	Named
}

// ChangeAccountInput is the input of ChangeAccount.
type ChangeAccountInput struct {
	Named
	Body AccountChange
}

// Secret is a password or a robot's secret. Formatting hides it.
type Secret string

// String hides the secret.
func (Secret) String() string { return "(secret)" }

// GoString hides the secret.
func (Secret) GoString() string { return "(secret)" }

// Account is an account as operators see it, without credentials.
type Account struct {
	Name        string   `json:"name"`
	Kind        string   `json:"kind"`
	Groups      []string `json:"groups"`
	Disabled    bool     `json:"disabled"`
	Description string   `json:"description,omitempty"`
	// Project is the one that a robot belongs to.
	Project string `json:"project,omitempty"`
	// Rules are a robot's rights besides those by the policy.
	Rules []AccountRule `json:"rules,omitempty"`
	// Secrets are a robot's, oldest first.
	Secrets      []AccountSecret `json:"secrets,omitempty"`
	Created      time.Time       `json:"created"`
	Updated      time.Time       `json:"updated"`
	CreatedBy    string          `json:"created_by,omitempty" doc:"user:NAME, robot:NAME, or operator for a node's socket. There is none for an account from before level 3."`
	LastUsed     *time.Time      `json:"last_used,omitempty" doc:"The last request, or one up to an hour before it. There is none if no use is on record."`
	NoPassword   bool            `json:"no_password,omitempty" doc:"The user was invited, and has not set a password."`
	InvitedUntil *time.Time      `json:"invited_until,omitempty" doc:"When the user's invitation expires. There is none unless one can be used."`
}

// AccountRule gives a robot rights in repositories, as a rule of the policy does.
type AccountRule struct {
	Repositories []string `json:"repositories" doc:"Patterns, as in the policy."`
	Rights       []string `json:"rights" doc:"Permissions: any of pull, push, delete and admin."`
}

// String returns the rule in words, such as "push in team/app".
func (r AccountRule) String() string {
	return strings.Join(r.Rights, ", ") + " in " + strings.Join(r.Repositories, ", ")
}

// ruleWords lists rules in one line.
func ruleWords(rules []AccountRule) string {
	words := make([]string, len(rules))
	for i, rule := range rules {
		words[i] = rule.String()
	}
	return strings.Join(words, "; ")
}

// AccountSecret describes a robot's secret without revealing it.
type AccountSecret struct {
	// ID is the beginning of the secret's SHA-256, in hexadecimal.
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	// Seen is nil for a user's secret.
	Seen   *SecretSeen `json:"seen,omitempty"`
	MadeBy string      `json:"made_by,omitempty" doc:"Who has added it to a robot, if that is known."`
	// Expires is nil for a secret that never expires.
	Expires *time.Time `json:"expires,omitempty"`
	Expired bool       `json:"expired"`
	// Description is its owner's.
	Description string `json:"description,omitempty"`
}

// SecretSeen says who may have a robot's secret.
type SecretSeen struct {
	By      []string `json:"by" doc:"Who has made it and, if that was a robot, all who had seen one of that robot's secrets."`
	Unknown bool     `json:"unknown" doc:"Others may have seen it, as with a secret from before level 3."`
}

// Invite asks for a link by which a user sets a password.
type Invite struct {
	TTL time.Duration `json:"ttl,omitempty" doc:"How long the link is valid, in nanoseconds: 7 days by default, and 30 at most."`
}

// defaultInvitationLife is how long a link is valid if an Invite does not say.
const defaultInvitationLife = 7 * 24 * time.Hour

// Life returns how long the link is valid.
func (i Invite) Life() time.Duration { return cmp.Or(i.TTL, defaultInvitationLife) }

// Acceptance sets a password by an invitation.
type Acceptance struct {
	Invitation Secret `json:"invitation" maxLength:"4096" doc:"The link, or the code after its #."`
	Password   Secret `json:"password"`
}

// Accepted is an invitation that was used.
type Accepted struct {
	Name    string `json:"name" doc:"The name to log in with."`
	Warning string `json:"warning,omitempty" doc:"Set if the password is weak."`
}

// NewAccount says what account to create.
type NewAccount struct {
	Name        string   `json:"name"`
	Kind        string   `json:"kind"`
	Groups      []string `json:"groups,omitempty"`
	Description string   `json:"description,omitempty"`
	// Project is the one that a robot is to belong to. A name like PROJECT+NAME says it, too, if there is such a project.
	Project string `json:"project,omitempty"`
	// Password is a user's; empty to have one generated.
	Password Secret `json:"password,omitempty"`
	// Invite has a user set the password.
	Invite *Invite `json:"invite,omitempty"`
	// Secret is a robot's; empty to have one generated.
	Secret Secret `json:"secret,omitempty"`
	// TTL is how long a robot's secret is valid; 0 for ever.
	TTL time.Duration `json:"ttl,omitempty"`
	// Rules are a robot's rights besides those by the policy.
	Rules []AccountRule `json:"rules,omitempty"`
}

// String describes the account without any secret, for the audit log.
func (n NewAccount) String() string {
	text := fmt.Sprintf("groups %q", n.Groups)
	if len(n.Rules) > 0 {
		text += "; rights of its own: " + ruleWords(n.Rules)
	}
	if n.Invite != nil {
		text += fmt.Sprintf("; invited for %v", n.Invite.Life())
	}
	return text
}

// AccountChange is a change of an account. Zero fields change nothing.
type AccountChange struct {
	// Kind is the kind that the account must have.
	Kind         string   `json:"kind"`
	Disabled     *bool    `json:"disabled,omitempty"`
	AddGroups    []string `json:"add_groups,omitempty"`
	RemoveGroups []string `json:"remove_groups,omitempty"`
	// Rules replace a robot's rights besides those by the policy.
	Rules *[]AccountRule `json:"rules,omitempty"`
	// Password is a user's new one; a pointer to "" has one generated.
	Password *Secret `json:"password,omitempty"`
	// Invite replaces a user's invitation, and Uninvite revokes it. The password stays until an invitation is used.
	Invite   *Invite `json:"invite,omitempty"`
	Uninvite bool    `json:"uninvite,omitempty"`
	// Rotate gives a robot a new secret.
	Rotate *Rotation `json:"rotate,omitempty"`
	// Revoke is the ID of a robot's secret to revoke.
	Revoke string `json:"revoke,omitempty"`
	// Force confirms that the change may lock out its author or the last operator.
	Force bool `json:"force,omitempty"`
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
		add("invited for %v", c.Invite.Life())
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

// Rotation replaces a robot's secrets by a new one.
type Rotation struct {
	// TTL is how long the new secret is valid: 0 for ever, nil for as long as the
	// newest one was to be valid.
	TTL *time.Duration `json:"ttl,omitempty"`
	// Keep is how much longer the old secrets stay valid at most; 0 revokes them.
	Keep time.Duration `json:"keep"`
	// Secret is the new one; empty to have one generated.
	Secret Secret `json:"secret,omitempty"`
}

// AccountAnswer is an account after a change to it.
type AccountAnswer struct {
	Account Account `json:"account"`
	// Secret is the generated password or secret. It is stored nowhere else.
	Secret Secret `json:"secret,omitempty"`
	// Link is that of a new invitation. It is stored nowhere else.
	Link Secret `json:"link,omitempty"`
	// Leftovers are those of an account that was disabled or removed; nil for none.
	Leftovers *Leftovers `json:"leftovers,omitempty"`
	// Warnings point out consequences that the operator may have overlooked.
	Warnings []string `json:"warnings,omitempty"`
}
