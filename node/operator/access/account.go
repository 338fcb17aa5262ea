package access

import (
	"strings"
	"time"
)

// Kinds of accounts.
const (
	// KindUser is a person's account, with a password.
	KindUser = "user"
	// KindRobot is a program's account, with generated secrets.
	KindRobot = "robot"
)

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

	// quiet spares the search for what a disabled account leaves behind.
	quiet bool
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
