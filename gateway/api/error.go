package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/metadata"
)

// Bounds of an error, which may repeat what the caller has sent.
const (
	maxDetails     = 20
	maxDetailBytes = 512
	// maxMessageBytes leaves room for the mistakes in the files that are applied.
	maxMessageBytes = 32 << 10
)

// Error is the answer to every request that fails.
type Error struct {
	Status int `json:"status" doc:"The status of HTTP."`
	// Code is for programs: it stays as it is.
	Code string `json:"code" doc:"What went wrong, for programs." example:"repository_unknown"`
	// Message is for people: what happened, to what, and what to do.
	Message string `json:"message" doc:"What went wrong, and what to do, for people."`
	// Oldest is where the feed of events begins, for cursors from before that.
	Oldest string `json:"oldest,omitempty" doc:"With the code cursor_gone: the oldest cursor of events."`
}

func (e *Error) Error() string { return e.Message }

// GetStatus implements huma.StatusError.
func (e *Error) GetStatus() int { return e.Status }

// Write answers a request with the error.
func (e *Error) Write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	if e.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(e.Status)
	_ = json.NewEncoder(w).Encode(e) // A broken connection is the only way that this fails.
}

// Invalid returns the error for a request that is wrong in itself.
func Invalid(format string, args ...any) error {
	return &Error{Status: http.StatusBadRequest, Code: "invalid", Message: fmt.Sprintf(format, args...)}
}

// Denied returns the error for a caller who lacks a permission.
func Denied(format string, args ...any) error {
	return &Error{Status: http.StatusForbidden, Code: "denied", Message: fmt.Sprintf(format, args...)}
}

// ReadError returns the error in the body of an answer; nil if there is none.
func ReadError(body []byte) *Error {
	said := &Error{}
	if json.Unmarshal(body, said) != nil || said.Message == "" {
		return nil
	}
	return said
}

// init has huma answer what it refuses itself, such as parameters out of range, in the same form.
func init() {
	huma.NewError = func(status int, message string, details ...error) huma.StatusError {
		texts := []string{message}
		for _, detail := range details[:min(len(details), maxDetails)] {
			var about *huma.ErrorDetail
			switch {
			case errors.As(detail, &about): // Its own text has the value, which may be a password.
				location := brief.Text(about.Location, maxDetailBytes, "...")
				texts = append(texts, strings.TrimPrefix(location+": ", ": ")+brief.Text(about.Message, maxDetailBytes, "..."))
			case detail != nil:
				texts = append(texts, brief.Text(detail.Error(), maxDetailBytes, "..."))
			}
		}
		if len(details) > maxDetails { // huma stops collecting at 100, so their number is not known.
			texts = append(texts, "and more")
		}
		code := "invalid"
		if status >= http.StatusInternalServerError {
			code = "internal"
		}
		return &Error{Status: status, Code: code, Message: strings.Join(texts, ": ")}
	}
}

// Known is an error that says itself how the API answers it.
type Known interface {
	error
	APIError() *Error
}

// known are errors of the layers below.
var known = []struct {
	err    error
	status int
	code   string
}{
	{bodies.ErrTooLarge, http.StatusRequestEntityTooLarge, "invalid"},
	{bodies.ErrIncomplete, http.StatusRequestTimeout, "invalid"},
	{metadata.ErrAwaited, http.StatusServiceUnavailable, "unavailable"},
	{metadata.ErrRepositoryUnknown, http.StatusNotFound, "repository_unknown"},
	{metadata.ErrManifestUnknown, http.StatusNotFound, "manifest_unknown"},
	{metadata.ErrTagUnknown, http.StatusNotFound, "tag_unknown"},
	{metadata.ErrBlobUnknown, http.StatusNotFound, "blob_unknown"},
	{metadata.ErrAccountUnknown, http.StatusNotFound, "account_unknown"},
	{metadata.ErrInvalid, http.StatusBadRequest, "invalid"},
	{metadata.ErrPrecondition, http.StatusPreconditionFailed, "precondition_failed"},
	{metadata.ErrChanged, http.StatusConflict, "changed"},
	{metadata.ErrLevel, http.StatusConflict, "not_upgraded"},
	{metadata.ErrCounting, http.StatusConflict, "counting"},
	{metadata.ErrNotInHistory, http.StatusNotFound, "not_in_history"},
	{metadata.ErrFeedInUse, http.StatusConflict, "feed_in_use"},
	{metadata.ErrStandby, http.StatusForbidden, "standby"},
	{metadata.ErrFrozen, http.StatusForbidden, "frozen"},
	{metadata.ErrCached, http.StatusForbidden, "cached"},
	{metadata.ErrQuota, http.StatusForbidden, "quota_exceeded"},
	{metadata.ErrTooManyChanges, http.StatusTooManyRequests, "too_many_changes"},
	{metadata.ErrRetentionPaused, http.StatusConflict, "retention_paused"},
	{metadata.ErrNoRestore, http.StatusConflict, "no_restore"},
	{metadata.ErrOutdated, http.StatusServiceUnavailable, "not_upgraded"},
	{metadata.ErrUnverified, http.StatusServiceUnavailable, "state_unverified"},
	{metadata.ErrOutcomeUnknown, http.StatusServiceUnavailable, "outcome_unknown"},
	{metadata.ErrUnavailable, http.StatusServiceUnavailable, "unavailable"},
}

// ErrorOf returns how the API answers an error; nil for one that no caller should see.
func ErrorOf(err error) *Error {
	if own, ok := errors.AsType[*Error](err); ok {
		return own
	}
	if says, ok := errors.AsType[Known](err); ok {
		return says.APIError()
	}
	for _, k := range known {
		if errors.Is(err, k.err) {
			message := err.Error()
			if errors.Is(err, metadata.ErrLevel) && !strings.Contains(message, "atoll upgrade") {
				message += ": 'atoll upgrade' shows what is left to do"
			}
			if full, ok := errors.AsType[*metadata.QuotaError](err); ok {
				message += ": " + full.Advice()
			}
			if k.status >= http.StatusInternalServerError {
				message = errcode.Find(err).Message // The error itself may name nodes.
			}
			return &Error{Status: k.status, Code: k.code, Message: message}
		}
	}
	return nil
}

// explain turns an error into what the caller gets.
func (a *API) explain(ctx context.Context, err error) *Error {
	if refused := ErrorOf(err); refused != nil {
		short := *refused
		short.Message = brief.Text(short.Message, maxMessageBytes, "... (cut short)")
		return &short
	}
	if ctx.Err() != nil {
		return &Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "the request took too long: " + err.Error()}
	}
	if a.cfg.Unexpected != nil {
		a.cfg.Unexpected(ctx, err)
	}
	if CallerOf(ctx).Method == login.MethodOperator { // Whoever can open a node's socket may learn anything about it.
		cause := brief.Text(err.Error(), maxMessageBytes, "... (cut short)")
		return &Error{Status: http.StatusInternalServerError, Code: "internal", Message: cause}
	}
	return &Error{Status: http.StatusInternalServerError, Code: "internal", Message: "internal error: search the nodes' logs for the request id in this answer's X-Request-Id"}
}

// StatusOf returns the HTTP status of the *Error in err's chain, or 500 if there is none.
func StatusOf(err error) int {
	if refused, ok := errors.AsType[*Error](err); ok {
		return refused.Status
	}
	return http.StatusInternalServerError
}
