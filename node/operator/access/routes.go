package access

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about accounts, logins and the policy. In an audit event, KIND is user or robot, and ACTION is change, remove or logout.
var (
	Depart = api.Op[api.Body[Departure], Departed]{ID: "depart", Method: "POST", Path: "/departures", Needs: api.NeedsAdmin,
		On: managesKind, Audit: "KIND ACTION", OwnAudit: true,
		Summary: "Disable, remove or log out a user or robot, list what it leaves behind, and disable the robots whose secrets it has seen."}
	AcceptInvitation = api.Op[api.Body[Acceptance], Accepted]{ID: "acceptInvitation", Method: "POST", Path: "/invitations/accept",
		Needs: api.NeedsNothing, Audit: "user password", OwnAudit: true, Summary: "Set your password by an invitation, which is then used up."}
	ListAccounts = api.Op[OfKind, []Account]{ID: "listAccounts", Method: "GET", Path: "/accounts", Needs: api.NeedsAdmin,
		On: managesKind, Summary: "All accounts of a kind that you may manage."}
	CreateAccount = api.Op[api.Body[NewAccount], AccountAnswer]{ID: "createAccount", Method: "POST", Path: "/accounts",
		Needs: api.NeedsAdmin, On: managesKind.And(api.InHandler("project")), Audit: "KIND add", OwnAudit: true,
		Summary: "Make an account. A password or secret that atoll makes is shown once."}
	GetAccount = api.Op[OfAccount, Account]{ID: "getAccount", Method: "GET", Path: "/accounts/{name}", Needs: api.NeedsAdmin,
		On: managesKind, Summary: "One account."}
	ChangeAccount = api.Op[ChangeAccountInput, AccountAnswer]{ID: "changeAccount", Method: "PATCH", Path: "/accounts/{name}",
		Needs: api.NeedsAdmin, On: managesKind, Audit: "KIND change", OwnAudit: true, Summary: "Change an account."}
	RemoveAccount = api.Op[OfAccount, AccountAnswer]{ID: "removeAccount", Method: "DELETE", Path: "/accounts/{name}",
		Needs: api.NeedsAdmin, On: managesKind, Audit: "KIND remove", OwnAudit: true,
		Summary: "Remove an account, and its roles in projects. Its sessions and tokens are revoked at once."}
	EndLogins = api.Op[EndLoginsInput, LoginsEnded]{ID: "endLogins", Method: "DELETE", Path: "/logins", Needs: api.NeedsOperate,
		Audit: "user logout", OwnAudit: true, Summary: "End all logins of a user who has no account here."}
	GetMe = api.Op[api.None, Me]{ID: "getMe", Method: "GET", Path: "/me", Needs: api.NeedsNothing,
		Summary: "Who you are here."}
	BeginSession = api.Op[api.Body[BeginSessionRequest], NewSession]{ID: "beginSession", Method: "POST", Path: "/me/sessions",
		Needs: api.NeedsLogin, Audit: "session begin",
		Summary: "Begin a session, with a name and a password or secret. It lasts for 12 hours by default. With another session, it ends no later than " +
			"that one."}
	ListSessions = api.Op[api.None, []Session]{ID: "listSessions", Method: "GET", Path: "/me/sessions", Needs: api.NeedsLogin,
		Summary: "Your sessions, the oldest first."}
	EndSession = api.Op[EndSessionInput, api.None]{ID: "endSession", Method: "DELETE", Path: "/me/sessions/{id}", Needs: api.NeedsLogin,
		Audit: api.NoAudit, Summary: "End one of your sessions, on all nodes at once."}
	ChangePassword = api.Op[api.Body[ChangePasswordRequest], api.None]{ID: "changePassword", Method: "PUT", Path: "/me/password",
		Needs: api.NeedsLogin, Audit: "user password",
		Summary: "Change your password. Log in to this request with the present one: a session is not enough."}
	ListSecrets = api.Op[api.None, []AccountSecret]{ID: "listSecrets", Method: "GET", Path: "/me/secrets", Needs: api.NeedsLogin,
		Summary: "Your secrets for programs, which can be used in place of your password."}
	CreateSecret = api.Op[api.Body[CreateSecretRequest], NewSecret]{ID: "createSecret", Method: "POST", Path: "/me/secrets",
		Needs: api.NeedsLogin, Audit: "user secret create", Summary: "Make a secret for a program of yours. It is shown once."}
	RevokeSecret = api.Op[RevokeSecretInput, Revoked]{ID: "revokeSecret", Method: "DELETE", Path: "/me/secrets/{id}", Needs: api.NeedsLogin,
		Audit: "user secret revoke", Summary: "End one of your secrets."}
	GetPolicy = api.Op[api.None, Policy]{ID: "getPolicy", Method: "GET", Path: "/policy", Needs: api.NeedsOperate,
		Summary: "Who may do what."}
	SetPolicy = api.Op[api.Body[NewPolicy], PolicyChange]{ID: "setPolicy", Method: "PUT", Path: "/policy", Needs: api.NeedsOperate,
		Audit: "policy set", OwnAudit: true, Summary: "Change who may do what, or tell what would change."}
	CheckPolicy = api.Op[CheckPolicyInput, PolicyCheck]{ID: "checkPolicy", Method: "GET", Path: "/policy/check", Needs: api.NeedsOperate,
		On: api.Unrestricted("repository"), Summary: "What somebody may do with an image, and why."}
	CheckOwnPermissions = api.Op[CheckOwnPermissionsInput, PolicyCheck]{ID: "checkOwnPermissions", Method: "GET", Path: "/me/check",
		Needs: api.NeedsLogin, On: api.Unrestricted("repository"), Summary: "What you may do with an image, and why."}
	GetRestore = api.Op[api.None, RestoreState]{ID: "getRestore", Method: "GET", Path: "/restore", Needs: api.NeedsOperate,
		Summary: "The last restore of a backup into the cluster."}
	AbandonRestore = api.Op[api.None, RestoreState]{ID: "abandonRestore", Method: "POST", Path: "/restore/abandon", Needs: api.NeedsOperate,
		Audit: "restore abandon", Summary: "End an unfinished restore, and keep what it has restored."}
	CheckUser = api.Op[CheckUserInput, UserCheck]{ID: "checkUser", Method: "GET", Path: "/users/check", Needs: api.NeedsOperate,
		Summary: "What an account, the directory or the last login says of a person, and which rules apply."}
)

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

// EndLoginsInput is the input of EndLogins.
type EndLoginsInput struct {
	User string `query:"user" required:"true" doc:"The user's name in the policy, with the prefix."`
}

// BeginSessionRequest is the body of BeginSession.
type BeginSessionRequest struct {
	Client string `json:"client" maxLength:"200" doc:"A description of the client that begins the session."`
}

// EndSessionInput is the input of EndSession.
type EndSessionInput struct {
	ID string `path:"id" doc:"A session's id, or current."`
}

// ChangePasswordRequest is the body of ChangePassword.
type ChangePasswordRequest struct {
	Password Secret `json:"password"`
}

// CreateSecretRequest is the body of CreateSecret.
type CreateSecretRequest struct {
	Description string        `json:"description" maxLength:"1024" doc:"What it is for."`
	Days        int           `json:"days" minimum:"1" maximum:"366" doc:"How long it counts."`
	TTL         time.Duration `json:"ttl,omitempty" minimum:"0" doc:"Ends it sooner than days does, after so many nanoseconds."`
}

// Revoked is the answer of RevokeSecret.
type Revoked struct {
	Warnings []string `json:"warnings,omitempty" doc:"They say who has not confirmed it."`
}

// RevokeSecretInput is the input of RevokeSecret.
type RevokeSecretInput struct {
	ID string `path:"id"`
}

// CheckPolicyInput is the input of CheckPolicy.
type CheckPolicyInput struct {
	Subject    string   `query:"subject" required:"true" doc:"Who: user:NAME, robot:NAME, group:NAME or anonymous."`
	Repository string   `query:"repository" required:"true" doc:"A repository or an image."`
	Groups     []string `query:"group,explode" doc:"Groups besides those of the account."`
}

// CheckOwnPermissionsInput is the input of CheckOwnPermissions.
type CheckOwnPermissionsInput struct {
	Repository string `query:"repository" required:"true" maxLength:"1024" doc:"A repository or an image."`
}

// CheckUserInput is the input of CheckUser.
type CheckUserInput struct {
	User string `query:"user" required:"true" doc:"The name, with or without the prefix of an issuer or the directory."`
}

// OfKind has a request say which accounts it is about.
type OfKind struct {
	Kind string `query:"kind" enum:"user,robot" default:"user" doc:"Users are people, robots are programs."`
}

// Named has a request name an account.
type Named struct {
	Name string `path:"name" doc:"The account's name."`
}
