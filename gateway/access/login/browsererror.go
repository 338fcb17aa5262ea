package login

import (
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/oauth2"
)

// BrowserError says on a page why a login has failed, and what to do.
type BrowserError struct {
	// Status is that of the page.
	Status  int
	Message string
}

// Error implements error.
func (e *BrowserError) Error() string { return e.Message }

// Reasons for a failed login with a browser.
var (
	errOtherIssuer = errors.New("another issuer has answered")
	errNoIDToken   = errors.New("the issuer has sent no ID token")
	errNonce       = errors.New("the ID token is from another login")
	errClocks      = errors.New("the ID token has expired, or is from the future")
	errNoAuthTime  = errors.New("the ID token lacks auth_time")
	errOldLogin    = errors.New("the issuer has not asked for credentials")
)

// explainBrowser finds the words for an error. An issuer's own description is only logged: anybody can put one into an address.
func explainBrowser(i *issuer, callback string, err error) *BrowserError {
	say := func(status int, format string, args ...any) *BrowserError {
		return &BrowserError{status, fmt.Sprintf(format, args...)}
	}
	var answered *oauth2.RetrieveError
	var unfit *identityError
	switch {
	case errors.As(err, &answered):
		return explainAnswer(i, callback, answered)
	case errors.Is(err, errNonce), errors.Is(err, errOtherIssuer):
		return say(http.StatusBadRequest, "This login got mixed up with another one. Log in again.")
	case errors.Is(err, errOldLogin):
		return say(http.StatusForbidden, "%s has not asked for your credentials, which this registry requires. Log out there, and log in again.", i.Name)
	case errors.Is(err, errNoAuthTime):
		return say(http.StatusBadGateway, "%s does not say when you logged in, which auth.session-idle requires. "+
			"Ask an operator to add the claim auth_time to its ID tokens.", i.Name)
	case errors.Is(err, errClocks):
		return say(http.StatusBadGateway, "The clocks of %s and of this registry differ by more than %.0f minutes. Ask an operator to set them.", i.Name, issuerSkew.Minutes())
	case errors.Is(err, errNoIDToken):
		return say(http.StatusBadGateway, "%s did not say who you are. Ask an operator whether it speaks OpenID Connect.", i.Name)
	case errors.Is(err, errUserInfoRefused):
		return say(http.StatusBadGateway, "%s has logged you in, but does not tell this registry your name or groups. "+
			"Ask an operator: 'atoll status' says what to correct.", i.Name)
	case errors.As(err, &unfit):
		return say(http.StatusForbidden, "%s knows you, but this registry can't let you in: %v. Ask an operator.", i.Name, unfit)
	case errors.Is(err, ErrTokenMalformed):
		return say(http.StatusBadGateway, "This registry can't trust what %s has answered. Ask an operator: the log of this node says why.", i.Name)
	case mistakeIn(err) != nil:
		return say(http.StatusBadGateway, "This registry's settings for %s are wrong. Ask an operator: 'atoll status' says what to correct.", i.Name)
	case errors.Is(err, ErrIssuerUnavailable):
		return say(http.StatusServiceUnavailable, "This registry can't reach %s. Try again in a minute, or ask an operator.", i.Name)
	}
	return say(http.StatusServiceUnavailable, "The login did not work this time. Try again, or ask an operator: the log of this node says why.")
}

// explainAnswer finds the words for an issuer's refusal, by its code (RFC 6749, sections 4.1.2.1 and 5.2).
func explainAnswer(i *issuer, callback string, answered *oauth2.RetrieveError) *BrowserError {
	status, format := http.StatusBadGateway, "%s refuses this registry. Ask an operator to compare its settings with those in auth.issuers: the log of this node says more."
	code := answered.ErrorCode
	if answered.Response != nil && answered.Response.StatusCode >= http.StatusInternalServerError {
		code = "server_error"
	}
	switch code {
	case "access_denied", "consent_required", "interaction_required", "login_required":
		status, format = http.StatusForbidden, "%s did not let you in. Log in again, or ask whether you may use this registry."
	case "server_error", "temporarily_unavailable":
		status, format = http.StatusServiceUnavailable, "%s has a problem. Try again in a minute."
	case "invalid_client", "unauthorized_client":
		format = "%s does not accept this registry. Ask an operator to correct client-id or client-secret-file in auth.issuers."
	case "invalid_scope":
		format = "%s does not know what this registry asks for. Ask an operator to correct scopes in auth.issuers."
	case "invalid_grant", "redirect_uri_mismatch":
		format = "%s did not accept the end of this login. Log in again. If that does not help, ask an operator to register " + callback + " there as redirect address."
	}
	return &BrowserError{status, fmt.Sprintf(format, i.Name)}
}
