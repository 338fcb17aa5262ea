package access

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/permissions"
)

// The routes about the policy, and what it allows.
var (
	GetPolicy = api.Op[api.None, Policy]{
		ID: "getPolicy", Method: "GET", Path: "/policy",
		Needs:   api.NeedsOperate,
		Summary: "Who may do what.",
	}
	SetPolicy = api.Op[api.Body[NewPolicy], PolicyChange]{
		ID: "setPolicy", Method: "PUT", Path: "/policy",
		Needs: api.NeedsOperate, Audit: "policy set", OwnAudit: true,
		Summary: "Change who may do what, or tell what would change.",
	}
	CheckPolicy = api.Op[CheckPolicyInput, PolicyCheck]{
		ID: "checkPolicy", Method: "GET", Path: "/policy/check",
		Needs: api.NeedsOperate, On: api.Unrestricted("repository"),
		Summary: "What somebody may do with an image, and why.",
	}
	CheckOwnPermissions = api.Op[CheckOwnPermissionsInput, PolicyCheck]{
		ID: "checkOwnPermissions", Method: "GET", Path: "/me/check",
		Needs: api.NeedsLogin, On: api.Unrestricted("repository"),
		Summary: "What you may do with an image, and why.",
	}
	// CheckToken is a POST, since a token must not be in a URL.
	CheckToken = api.Op[api.Body[TokenQuestion], PolicyCheck]{
		ID: "checkToken", Method: "POST", Path: "/policy/check",
		Needs: api.NeedsOperate, On: api.Unrestricted("repository"), Audit: api.NoAudit,
		Summary: "What the bearer of an issuer's token may do with an image, or why it is refused.",
	}
	CheckUser = api.Op[CheckUserInput, UserCheck]{
		ID: "checkUser", Method: "GET", Path: "/users/check",
		Needs:   api.NeedsOperate,
		Summary: "What an account, the directory or the last login says of a person, and which rules apply.",
	}
	// Why is a POST, since a cache may fetch the manifest for it.
	Why = api.Op[api.Body[WhyQuestion], WhyAnswer]{
		ID: "why", Method: "POST", Path: "/why",
		Needs: api.NeedsRights, Audit: api.NoAudit, On: api.InHandler("image"),
		Summary: "Whether a pull or a push would work now, and why not. It says no more than that request would be" +
			" told.",
	}
)

// Policy is the access policy as an operator wrote it.
type Policy struct {
	// Revision is 0 for the default policy and grows by one with each change.
	Revision uint64 `json:"revision"`
	// Text is YAML, comments included.
	Text string `json:"text"`
	// Updated is nil for the default policy.
	Updated *time.Time `json:"updated,omitempty"`
}

// NewPolicy is a policy to replace the current one.
type NewPolicy struct {
	// Text is YAML.
	Text string `json:"text"`
	// Revision, if not nil, is the only revision that it may replace.
	Revision *uint64 `json:"revision,omitempty"`
	// DryRun reports what would change, without changing it.
	DryRun bool `json:"dry_run,omitempty"`
	// StopImages confirms that its gates may stop images that are in use.
	StopImages bool `json:"stop_images,omitempty"`
	// Force confirms that it may lock out its author or the last operator.
	Force bool `json:"force,omitempty"`
}

// PolicyChange is the difference that a new policy makes.
type PolicyChange struct {
	// Revision is that of the policy now in force.
	Revision uint64 `json:"revision"`
	// Changed says that the new policy is in force; false for a dry run, or if the text is
	// the same as before.
	Changed bool `json:"changed"`
	// Diff has a line for each removed rule, beginning with a minus, and for each added
	// one, with a plus. It is empty if only comments or the order differ.
	Diff string `json:"diff"`
	// Warnings point out consequences that the operator may have overlooked.
	Warnings []string `json:"warnings,omitempty"`
	// StopsImages says that its gates stop images that are in use, which the warnings name.
	StopsImages bool `json:"stops_images,omitempty"`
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

// TokenQuestion is the body of CheckToken.
type TokenQuestion struct {
	Token      string `json:"token" doc:"The token of a pod or a pipeline."`
	Repository string `json:"repository" maxLength:"1024" doc:"A repository or an image."`
}

// PolicyCheck says what a subject may do, and why.
type PolicyCheck struct {
	Subject    string `json:"subject"`
	Repository string `json:"repository"`
	// Groups are the account's and those given in the question.
	Groups []string `json:"groups"`
	// Account is "enabled" or "disabled", or "" if no account has this name: the subject
	// then logs in by other means.
	Account string `json:"account,omitempty"`
	// Namesake is the account of this name if it is of the other kind, such as robot:ci. Then the subject does not
	// exist.
	Namesake string `json:"namesake,omitempty"`
	// Rights are listed in words, such as "pull, push".
	Rights string        `json:"rights"`
	Grants []PolicyGrant `json:"grants"`
	// Tag is that of the image in the question; Kept says that the policy makes it immutable once pushed.
	Tag  string `json:"tag,omitempty"`
	Kept bool   `json:"kept,omitempty"`
	// Warnings point out what the operator may have overlooked.
	Warnings []string `json:"warnings,omitempty"`
}

// PolicyGrant is a rule or a project that grants rights.
type PolicyGrant struct {
	// Rule is its number in the policy, counted from 1; 0 for a right of the robot's own, and for one by a project.
	Rule         int    `json:"rule"`
	Subject      string `json:"subject"`
	Repositories string `json:"repositories"`
	Rights       string `json:"rights"`
	// Project is set if a project grants the rights: to a member with Role, or by its Visibility.
	Project    string `json:"project,omitempty"`
	Role       string `json:"role,omitempty"`
	Visibility string `json:"visibility,omitempty"`
}

// CheckUserInput is the input of CheckUser.
type CheckUserInput struct {
	User string `query:"user" required:"true" doc:"The name, with or without the prefix of an issuer or the directory."`
}

// UserCheck is what is known of a person, and which rules apply.
type UserCheck struct {
	Subject   string     `json:"subject" doc:"The user as rules name it."`
	Source    string     `json:"source" enum:"account,password file,directory,last login" doc:"What the name and the groups are from."`
	Entry     string     `json:"entry,omitempty" doc:"The person's entry in the directory."`
	LastLogin *time.Time `json:"last_login,omitempty" doc:"When a login at an issuer or the directory was last recorded. Equal logins are recorded once an hour."`
	Groups    []string   `json:"groups"`
	GroupDNs  []string   `json:"group_dns,omitempty" doc:"The directory's groups by their DNs."`
	Rules     []UserRule `json:"rules" doc:"The rules of the policy that apply, in its order."`
	Warnings  []string   `json:"warnings,omitempty"`

	Projects []permissions.ProjectRole `json:"projects,omitempty" doc:"The projects in which the person is a member."`
}

// UserRule is a rule of the policy that applies to a user.
type UserRule struct {
	Rule         int      `json:"rule" doc:"Its number in the policy, from 1."`
	Subject      string   `json:"subject" doc:"The subject by which it applies."`
	Repositories []string `json:"repositories"`
	Rights       string   `json:"rights"`
}

// WhyQuestion is the body of Why.
type WhyQuestion struct {
	Image   string `json:"image" maxLength:"1024" doc:"Without a tag or digest, the tag is latest."`
	Account string `json:"account,omitempty" maxLength:"512" doc:"By default you. Operators can name anybody, and others the robots that they manage."`
	Push    bool   `json:"push,omitempty" doc:"Ask about a push, and not a pull."`
}

// WhyAnswer is the answer of Why.
type WhyAnswer struct {
	Subject string   `json:"subject"`
	Image   string   `json:"image"`
	Allowed bool     `json:"allowed"`
	Reason  string   `json:"reason,omitempty" doc:"What refuses it first, and what to do."`
	Notes   []string `json:"notes,omitempty"`
}
