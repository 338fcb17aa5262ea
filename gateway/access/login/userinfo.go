package login

import (
	"context"
	"crypto/fips140"
	"errors"
	"fmt"
	"net/http"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// userInfoFinding is the kind of findings about the userinfo endpoint.
const userInfoFinding = "userinfo"

var errUserInfoRefused = errors.New("the issuer's userinfo endpoint refuses the access token")

// userInfo asks the userinfo endpoint for the claims that an ID token lacks. Its errors don't quote a refusal's body, which may have the
// access token. As with a missing claim, a refusal is a problem in the status only until the endpoint has answered for somebody.
func (i *issuer) userInfo(ctx context.Context, known *provider, tokens *oauth2.Token, missing []string) (*oidc.UserInfo, error) {
	last, client := &lastStatus{next: i.people.Transport}, *i.people
	client.Transport = last
	var info *oidc.UserInfo
	var err error
	fips140.WithoutEnforcement(func() { // A signed answer needs the keys: see verifySignature.
		info, err = known.UserInfo(oidc.ClientContext(ctx, &client), oauth2.StaticTokenSource(tokens))
	})
	answer := fmt.Sprintf("%d %s", last.status, http.StatusText(last.status))
	switch {
	case err == nil:
		i.shown.Store(userInfoFinding, true)
		i.findings.soften(userInfoFinding)
		return info, nil
	case last.status < http.StatusBadRequest:
		return nil, i.unavailable(err)
	case isOutage(last.status):
		return nil, i.unavailable(errors.New("its userinfo endpoint answers " + answer))
	}
	_, shown := i.shown.Load(userInfoFinding)
	i.report(userInfoFinding, !shown, "an ID token lacks the claims %q, and the userinfo endpoint answers %s: have the issuer put them into ID tokens, "+
		"or correct scopes", missing, answer)
	return nil, fmt.Errorf("%w with %s", errUserInfoRefused, answer)
}

// lastStatus keeps the status of the last answer, which the library's errors have only as text. It serves one request at a time.
type lastStatus struct {
	next   http.RoundTripper
	status int
}

// RoundTrip implements http.RoundTripper.
func (t *lastStatus) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err == nil {
		t.status = response.StatusCode
	}
	return response, err
}
