package outbound

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"

	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/atollregistry/atoll/consensus/util/brief"
)

// maxExplanationBytes bounds a text that has another server's words in it.
const maxExplanationBytes = 400

// query matches the queries of URLs. After a redirect they hold signatures.
var query = regexp.MustCompile(`\?[^\s"]+`)

// Status returns the HTTP status behind an error of a Client; 0 if there is none.
func Status(err error) int {
	if other, ok := errors.AsType[*hostError](err); ok && !other.keepsStatus {
		return 0
	}
	if answer, ok := errors.AsType[*errcode.ErrorResponse](err); ok {
		return answer.StatusCode
	}
	switch {
	case errors.Is(err, errdef.ErrNotFound):
		return http.StatusNotFound
	case errors.Is(err, auth.ErrBasicCredentialNotFound):
		return http.StatusUnauthorized
	case errors.Is(err, ErrNotPublic):
		return http.StatusForbidden
	}
	return 0
}

// Explain turns an error of a Client into one line that may be shown and stored.
func Explain(err error) string {
	cause, advice := explain(err)
	if advice != "" {
		cause += ": " + advice
	}
	return presentable(cause)
}

// Cause is Explain without the advice, for callers that have their own.
func Cause(err error) string {
	cause, _ := explain(err)
	return presentable(cause)
}

func presentable(text string) string {
	text = query.ReplaceAllString(text, "")
	return brief.OneLine(text[:min(len(text), maxExplanationBytes)])
}

func explain(err error) (cause, advice string) {
	if errors.Is(err, ErrNotPublic) {
		return ErrNotPublic.Error(), "an operator can name all that it serves, private ones too, with 'atoll upstream change --repositories'"
	}
	if other, ok := errors.AsType[*hostError](err); ok {
		if status := Status(other.err); status != 0 && !other.keepsStatus {
			return fmt.Sprintf("%s: %d %s", other.host, status, http.StatusText(status)), "check that no firewall or proxy blocks that host"
		}
		cause, advice = explain(other.err)
		return other.host + ": " + cause, advice
	}
	if status := Status(err); status != 0 {
		text := fmt.Sprintf("%d %s", status, http.StatusText(status))
		if answer, ok := errors.AsType[*errcode.ErrorResponse](err); ok && len(answer.Errors) > 0 && answer.Errors[0].Message != "" {
			text += " (" + answer.Errors[0].Message + ")"
		}
		if status == http.StatusUnauthorized || status == http.StatusForbidden {
			advice = "check the name, and the login for that registry"
		}
		return text, advice
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return untrusted.Err.Error(), "check the certificate, or give its CA"
	}
	switch {
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the registry does not use TLS", "begin its URL with http://"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection ended before the answer was whole", ""
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer in time", ""
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		return request.Err.Error(), ""
	}
	return err.Error(), ""
}
