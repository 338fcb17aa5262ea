package access

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about the caller's own account.
var (
	GetMe = api.Op[api.None, Me]{
		ID: "getMe", Method: "GET", Path: "/me",
		Needs:   api.NeedsNothing,
		Summary: "Who you are here.",
	}
	BeginSession = api.Op[api.Body[BeginSessionRequest], NewSession]{
		ID: "beginSession", Method: "POST", Path: "/me/sessions",
		Needs: api.NeedsLogin, Audit: "session begin",
		Summary: "Begin a session, with a name and a password or secret. It lasts for 12 hours by default. With " +
			"another session, it ends no later than that one.",
	}
	ListSessions = api.Op[api.None, []Session]{
		ID: "listSessions", Method: "GET", Path: "/me/sessions",
		Needs:   api.NeedsLogin,
		Summary: "Your sessions, the oldest first.",
	}
	EndSession = api.Op[EndSessionInput, api.None]{
		ID: "endSession", Method: "DELETE", Path: "/me/sessions/{id}",
		Needs: api.NeedsLogin, Audit: api.NoAudit,
		Summary: "End one of your sessions, on all nodes at once.",
	}
	ChangePassword = api.Op[api.Body[ChangePasswordRequest], api.None]{
		ID: "changePassword", Method: "PUT", Path: "/me/password",
		Needs: api.NeedsLogin, Audit: "user password",
		Summary: "Change your password. Log in to this request with the present one: a session is not enough.",
	}
	ListSecrets = api.Op[api.None, []AccountSecret]{
		ID: "listSecrets", Method: "GET", Path: "/me/secrets",
		Needs:   api.NeedsLogin,
		Summary: "Your secrets for programs, which can be used in place of your password.",
	}
	CreateSecret = api.Op[api.Body[CreateSecretRequest], NewSecret]{
		ID: "createSecret", Method: "POST", Path: "/me/secrets",
		Needs: api.NeedsLogin, Audit: "user secret create",
		Summary: "Make a secret for a program of yours. It is shown once.",
	}
	RevokeSecret = api.Op[RevokeSecretInput, Revoked]{
		ID: "revokeSecret", Method: "DELETE", Path: "/me/secrets/{id}",
		Needs: api.NeedsLogin, Audit: "user secret revoke",
		Summary: "End one of your secrets.",
	}
)

// Me is who asks.
type Me struct {
	// Name is empty for who has not logged in.
	Name   string   `json:"name"`
	Kind   string   `json:"kind"`
	Groups []string `json:"groups"`
	// Remark says why groups may be missing.
	Remark string `json:"remark,omitempty" doc:"Why groups from an issuer or a directory, or the operate permission, may be missing."`
	// Method is how the caller has logged in.
	Method string `json:"method"`
	// Operates says that the caller may operate the cluster.
	Operates bool `json:"operates"`
	Audits   bool `json:"audits,omitempty" doc:"You may read what operators can, but not operate the cluster."`
	// Administers says that the caller may manage robots: of the repositories that they administer, or all.
	Administers bool `json:"administers"`
	// Account says that the caller has an account here, with a password or secrets that they can change.
	Account bool `json:"account"`
	// Open says that nobody logs in here.
	Open bool `json:"open"`
	// Registry is the registry's address, which also has the pages.
	Registry string `json:"registry" doc:"The address of this registry, for browsers and programs."`
}

// BeginSessionRequest is the body of BeginSession.
type BeginSessionRequest struct {
	Client string `json:"client" maxLength:"200" doc:"A description of the client that begins the session."`
}

// NewSession is a session that has begun. Secret.
type NewSession struct {
	Secret  Secret    `json:"secret" doc:"What to send as Bearer."`
	Expires time.Time `json:"expires"`
}

// Session is one of a person's own.
type Session struct {
	ID      string    `json:"id"`
	Client  string    `json:"client" doc:"The client that began the session."`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	// Current is the one that the request came with.
	Current bool `json:"current"`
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

// NewSecret is a personal secret that was made. It is shown once.
type NewSecret struct {
	Account Account `json:"account"`
	Secret  Secret  `json:"secret"`
}

// RevokeSecretInput is the input of RevokeSecret.
type RevokeSecretInput struct {
	ID string `path:"id"`
}

// Revoked is the answer of RevokeSecret.
type Revoked struct {
	Warnings []string `json:"warnings,omitempty" doc:"They say who has not confirmed it."`
}
