// Package trail writes down what operators do: in the node's log, and in the audit log if there is one.
package trail

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// maxRefusedBytes bounds each text in the record of a failed change, which may repeat whatever the caller has sent.
const maxRefusedBytes = 8 << 10

// Trail is where it is written down.
type Trail struct {
	Log zerolog.Logger
	// Audit is the audit log; nil for none.
	Audit *audit.AuditLog
}

// RecordChange logs what an operator did or tried to do: the command, its object, the
// change, who asked, and how it ended. Callers pass no secrets, except for names that a
// typedRefusal reports: those are removed here.
func (t *Trail) RecordChange(ctx context.Context, event, object, change string, err error) {
	if late := (lateError{}); errors.As(err, &late) {
		err = nil
	}
	if typed := (typedRefusal{}); errors.As(err, &typed) {
		object, change, err = typed.hide(object), typed.hide(change), typed.written
	}
	var reason error
	if err != nil {
		object = brief.Text(object, maxRefusedBytes, "...")
		change = brief.Text(change, maxRefusedBytes, "...")
		reason = errors.New(brief.Text(err.Error(), maxRefusedBytes, "..."))
	}
	subject, method, from := "operator", "operator", socket.Caller(ctx)
	if who := api.CallerOf(ctx); who.Presented && who.Method != login.MethodOperator {
		subject, method, from = who.Name(), string(who.Method), api.ClientOf(ctx).Address
	}
	t.Log.Info().Err(reason).Str("event", event).Str("object", object).Str("change", change).
		Str("subject", subject).Str("operator", from).Bool("done", err == nil).Msg("operator action")
	if t.Audit == nil {
		return
	}
	record := audit.AuditRecord{
		Time: time.Now(), Event: event, Result: "ok", Subject: subject, Method: method, Object: object, Change: change, Client: from,
		UserAgent: api.ClientOf(ctx).UserAgent,
	}
	if err != nil {
		record.Result, record.Reason = "failed", reason.Error()
	}
	if errors.Is(err, metadata.ErrOutcomeUnknown) {
		record.Result = "unknown"
	}
	// A failure is logged by Audit, and the next change is refused.
	_ = t.Audit.Write(record)
}

// lateError happened after the change was made: the operator gets it, while the logs record a success.
type lateError struct{ error }

// Unwrap returns the underlying error.
func (e lateError) Unwrap() error { return e.error }

// APIError implements api.Known. The cause alone would tell the caller that nothing was changed.
func (e lateError) APIError() *api.Error {
	message := "the change was made, but its result can't be read now: 'atoll status' shows what is wrong"
	return &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: message}
}

// AfterChange wraps err in a lateError; nil stays nil.
func AfterChange(err error) error {
	if err == nil {
		return nil
	}
	return lateError{err}
}

// CheckAudit refuses a change while the audit log can't be written, as the registry
// refuses pushes.
func (t *Trail) CheckAudit() error {
	if t.Audit == nil {
		return nil
	}
	if err := t.Audit.Ready(time.Now()); err != nil {
		return socket.Refusal(fmt.Sprintf("audit log unavailable, changes are refused: %v", err))
	}
	return nil
}
