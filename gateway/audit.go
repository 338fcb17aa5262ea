package gateway

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
)

// nameOmitted explains why the record of a refused login has no name.
const nameOmitted = " (unknown name omitted: it may be a password)"

// loginSignature is the login method of a pull by signed URL.
const loginSignature = "signature"

// checkAudit refuses changes while the audit log is unavailable. Pulls and the logins for them go on, unless pulls must be recorded.
func (g *gateway) checkAudit(x *exchange) error {
	isChange := !isReading(x.r.Method) && x.operation != opToken
	isPull := x.operation == opToken || x.operation == opManifest || x.operation == opBlob
	if g.cfg.Audit == nil || !isChange && (!isPull || !g.cfg.AuditPulls) {
		return nil
	}
	if err := g.cfg.Audit.Ready(g.now()); err != nil {
		return fmt.Errorf("%w: %w", refusal.ErrAudit, err)
	}
	return nil
}

// audit records the request. Reads are recorded only if the operator wants that, and requests without credentials
// never: most clients begin with one to get the challenge.
func (g *gateway) audit(x *exchange, status int, err error) {
	if g.cfg.Audit == nil || inprocess.IsTrial(x.r) {
		return
	}
	event := x.auditEvent(status, err, g.cfg.AuditPulls)
	if event == "" {
		return
	}
	record := audit.AuditRecord{
		Time: x.begun, Event: event, Result: auditResult(status, err), Subject: x.who.Name(), Method: string(x.who.Method), Token: x.who.TokenID,
		Repository: truncate(x.repository), Upload: x.upload, Request: x.r.Method, Status: status, RequestID: x.id, UserAgent: x.r.UserAgent(),
	}
	if x.edge != nil {
		record.Edge = x.edge.String()
	}
	if x.origin.Client.IsValid() {
		record.Client = x.origin.Client.String()
	}
	if err != nil {
		row := errcode.Find(err)
		record.Code, record.Reason = row.Code, clipText(x.entries(row, err)[0].Message)
	} else if x.refused != nil {
		record.Reason = clipText(x.refused.Message)
	} else {
		record.Reason = x.exemption
	}
	var ended *login.EndedTokenError
	switch {
	case errors.As(err, &ended):
		record.Subject, record.Method, record.Token = ended.Claims.Subject, string(ended.Claims.Method), ended.Claims.ID
	case !x.who.Presented && record.Result != audit.ResultOK && (x.login.Tried || x.login.TokenSent || x.login.Name != ""):
		record.Subject, record.Method, record.Login = "", "", truncate(x.login.Name)
		if x.login.Tried && x.login.Name == "" {
			record.Reason += nameOmitted
		}
	}
	x.describe(&record)
	if g.cfg.Audit.Write(record) != nil {
		g.metrics.auditFailed.Inc()
	}
}

// auditEvent classifies the request; empty means it is not logged.
func (x *exchange) auditEvent(status int, err error, pulls bool) string {
	known := x.who.Presented && x.who.Method != login.MethodNone
	switch {
	case x.operation == opToken && (known || status != http.StatusOK):
		return audit.EventLogin
	case x.login.Tried && !x.who.Presented && (status == http.StatusUnauthorized || status == http.StatusTooManyRequests):
		return audit.EventLogin
	case x.operation == opToken || x.operation == opUnknown || x.operation == opPreflight || x.operation == opEdge || status == http.StatusMethodNotAllowed:
		return ""
	case status == http.StatusUnauthorized && (!x.login.TokenSent || errors.Is(err, refusal.ErrInsufficientScope)):
		return ""
	case status == http.StatusUnauthorized || status == http.StatusForbidden && (isReading(x.r.Method) || x.operation == opAPI || x.operation == opPages):
		return audit.EventDenied
	}
	switch {
	case !isReading(x.r.Method):
		return x.writeEvent()
	case x.exemption != "":
		return audit.EventExempt
	case x.login.Fresh:
		return audit.EventLogin
	case pulls && (x.operation == opManifest || x.operation == opBlob && x.r.Method == http.MethodGet):
		return audit.EventPull
	}
	return ""
}

// writeEvent classifies a request that changes something.
func (x *exchange) writeEvent() string {
	switch {
	case x.operation == opAPI || x.operation == opPages:
		return "" // They write down themselves what they have done.
	case x.operation == opUpload && x.r.Method == http.MethodPut, x.operation == opManifest && x.r.Method == http.MethodPut:
		return audit.EventPush
	case x.mounted:
		return audit.EventMount
	case x.operation == opUploads && x.query.Get("digest") != "":
		return audit.EventPush
	case x.operation == opBlob || x.operation == opManifest:
		return audit.EventDelete
	default:
		return audit.EventUpload
	}
}

// describe adds the request's subject matter to the record: tags, digests, uploads, scopes.
func (x *exchange) describe(record *audit.AuditRecord) {
	header := x.w.Header()
	record.Digest = header.Get("Docker-Content-Digest")
	switch x.operation {
	case opManifest:
		record.Tags = header.Values("OCI-Tag")
		if !x.byDigest() {
			record.Tags = []string{truncate(x.reference)}
		} else if record.Digest == "" {
			record.Digest = truncate(x.reference)
		}
	case opBlob, opReferrers:
		record.Digest = truncate(x.reference)
		if isReading(x.r.Method) && redirect.IsSigned(x.query) {
			record.Subject, record.Method = "", loginSignature
		}
	case opUpload:
		record.Upload = truncate(x.reference)
	case opUploads:
		record.From = x.mountedFrom // not the "from" parameter, which is only a wish
	case opToken:
		record.Scope = x.granted
	case opAPI, opPages:
		record.Object, record.Repository = x.loggedPath(), truncate(x.query.Get("repository"))
	default:
	}
	if digest := x.query.Get("digest"); record.Digest == "" && reference.CheckDigest(digest) == nil {
		record.Digest = digest
	}
}

// maxAuditBytes bounds text from the client, which may be no valid name.
const maxAuditBytes = 255

func truncate(text string) string { return text[:min(len(text), maxAuditBytes)] }

// auditResult classifies the outcome. When the client has gone, only the error tells whether the request was carried
// out: clients may disconnect on purpose.
func auditResult(status int, err error) string {
	switch {
	case errors.Is(err, metadata.ErrOutcomeUnknown):
		return audit.ResultUnknown
	case err == nil && status == statusClientGone, status < http.StatusBadRequest:
		return audit.ResultOK
	case status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusTooManyRequests:
		return audit.ResultDenied
	default:
		return audit.ResultFailed
	}
}
