package audit

import "time"

// Events and results.
const (
	EventPush   = "push"
	EventDelete = "delete"
	EventUpload = "upload"
	EventMount  = "mount"
	EventPull   = "pull"
	EventLogin  = "login"
	EventDenied = "denied"
	// EventExempt is the read of a manifest that gates refuse to others.
	EventExempt = "gate exempt"

	ResultOK     = "ok"
	ResultDenied = "denied"
	ResultFailed = "failed"
	// ResultUnknown is for a write that may have been carried out.
	ResultUnknown = "unknown"
)

// AuditRecord is one line of the audit log. It contains no secrets.
type AuditRecord struct {
	// Time is when the request arrived.
	Time time.Time `json:"time"`
	// Event is "push", "delete", "upload", "mount", "pull", "login", "denied", or an operator's command, such as "user
	// add".
	Event string `json:"event"`
	// Result is "ok", "denied" for lack of rights or credentials, "failed", or "unknown" for a write that may have
	// been, or may still be, carried out.
	Result string `json:"result"`
	// Subject is who did it, as policies name it, or "operator". It is empty for a refused login, unless that was with
	// a token that had expired or was revoked.
	Subject string `json:"subject,omitempty"`
	// Login is the name used in a refused login. Unknown names are omitted, since they may be passwords; Reason says
	// so.
	Login string `json:"login,omitempty"`
	// Method is how the subject logged in: password, robot, htpasswd, oidc, certificate, operator, anonymous, or
	// signature for a redirected pull.
	Method string `json:"method,omitempty"`
	// Token is the id of the token that was sent or issued.
	Token string `json:"token,omitempty"`
	// Repository, Tags, Digest, From and Upload are what the request was about. From is the repository that a blob was
	// mounted from.
	Repository string   `json:"repository,omitempty"`
	Tags       []string `json:"tags,omitempty"`
	Digest     string   `json:"digest,omitempty"`
	From       string   `json:"from,omitempty"`
	Upload     string   `json:"upload,omitempty"`
	// Scope is what an issued token allows.
	Scope string `json:"scope,omitempty"`
	// Object and Change are what the operator changed, and how.
	Object string `json:"object,omitempty"`
	Change string `json:"change,omitempty"`
	// Request is the HTTP method, Status the response's status, Code and Reason its error.
	Request string `json:"request,omitempty"`
	Status  int    `json:"status,omitempty"`
	Code    string `json:"code,omitempty"`
	Reason  string `json:"reason,omitempty"`
	// Client is the client's address, RequestID identifies the request in other logs.
	Client string `json:"client,omitempty"`
	// UserAgent is what the client says of its program.
	UserAgent string `json:"user_agent,omitempty"`
	// Edge is the group and name of the edge that has passed the request on. Client is its address then.
	Edge      string `json:"edge,omitempty"`
	RequestID string `json:"request_id,omitempty"`
	// Node is the node's name.
	Node string `json:"node,omitempty"`
}
