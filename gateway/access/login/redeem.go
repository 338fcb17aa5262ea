package login

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"
)

// oauth returns this registry as a client of the issuer.
func (i *issuer) oauth(known *provider, callback, secret string) *oauth2.Config {
	scopes := strings.Fields(i.Scopes)
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = append(scopes, oidc.ScopeOpenID)
	}
	return &oauth2.Config{ClientID: i.ClientID, ClientSecret: secret, Endpoint: known.endpoint, RedirectURL: callback, Scopes: scopes}
}

// redeem returns who has logged in at the issuer and come back with a code.
func (i *issuer) redeem(ctx context.Context, began *BrowserLogin, code string) (who external, err error) {
	known, err := i.connect(ctx)
	if err != nil {
		return who, err
	}
	secret, err := i.clientSecret()
	if err != nil {
		return who, i.unavailable(err)
	}
	ctx = oidc.ClientContext(ctx, i.people)
	tokens, err := i.oauth(known, began.Callback, secret).Exchange(ctx, code, oauth2.VerifierOption(began.Verifier))
	if refused := (*oauth2.RetrieveError)(nil); err != nil && !errors.As(err, &refused) {
		return who, i.unavailable(err)
	}
	if err == nil || mistakeIn(err) != nil {
		i.Health.set(err)
	}
	if err != nil {
		return who, fmt.Errorf("redeem code: %w", err)
	}
	raw, _ := tokens.Extra("id_token").(string)
	if raw == "" {
		return who, errNoIDToken
	}
	token, err := i.verifySignature(ctx, raw, i.ClientID)
	if err != nil {
		return who, err
	}
	claims := make(map[string]any)
	if err := token.Claims(&claims); err != nil {
		return who, fmt.Errorf("%w: read claims: %w", ErrTokenMalformed, err)
	}
	now := i.now()
	switch {
	case token.Nonce != began.Nonce:
		return who, errNonce
	case token.IssuedAt.After(now.Add(issuerSkew)) || token.Expiry.Before(now.Add(-issuerSkew)):
		return who, fmt.Errorf("%w: it is good from %s to %s", errClocks, token.IssuedAt, token.Expiry)
	case claims["azp"] != nil && claims["azp"] != any(i.ClientID):
		return who, fmt.Errorf("%w: it is for %v", ErrTokenMalformed, claims["azp"])
	}
	if err := i.askMore(ctx, known, tokens, token.Subject, claims); err != nil {
		return who, err
	}
	if who, err = i.identify(claims); err != nil {
		return who, &identityError{err}
	}
	who.idToken = raw
	return who, nil
}

// newLoginSlack covers rounded times, and the clocks of the nodes that begin and finish a login.
const newLoginSlack = 30 * time.Second

// requireNewLogin fails unless a verified ID token shows that its user has given credentials since the login began here. It compares
// two times of the issuer, whose clock may differ from ours.
func requireNewLogin(idToken string, sinceBegin time.Duration) error {
	var claims struct {
		jwt.RegisteredClaims
		AuthTime *jwt.NumericDate `json:"auth_time"`
	}
	_, _, err := jwt.NewParser().ParseUnverified(idToken, &claims)
	switch {
	case err != nil || claims.AuthTime == nil || claims.IssuedAt == nil:
		return errNoAuthTime
	case claims.IssuedAt.Sub(claims.AuthTime.Time) > sinceBegin+newLoginSlack:
		return errOldLogin
	}
	return nil
}

// identityError says why nobody can log in who is what an issuer says.
type identityError struct{ error }

// askMore completes the claims of somebody: some issuers put into an ID token only who has logged in, and say the rest when asked.
func (i *issuer) askMore(ctx context.Context, known *provider, tokens *oauth2.Token, subject string, claims map[string]any) error {
	required, _, _ := strings.Cut(i.RequiredClaim, "=")
	missing := slices.DeleteFunc([]string{i.UsernameClaim, i.GroupsClaim, required}, func(wanted string) bool {
		return wanted == "" || findClaim(claims, wanted) != nil
	})
	if len(missing) == 0 || known.UserInfoEndpoint() == "" {
		return nil
	}
	info, err := i.userInfo(ctx, known, tokens, missing)
	if err != nil {
		return err
	}
	if info.Subject != subject {
		return fmt.Errorf("%w: asked about %q, the issuer tells of %q", ErrTokenMalformed, subject, info.Subject)
	}
	more := make(map[string]any)
	if err := info.Claims(&more); err != nil {
		return fmt.Errorf("%w: read what the issuer tells: %w", ErrTokenMalformed, err)
	}
	for name, value := range more {
		if _, found := claims[name]; !found {
			claims[name] = value
		}
	}
	for _, name := range missing { // The token may have another part of the same object.
		if claim := findClaim(more, name); claim != nil {
			claims[name] = claim
		}
	}
	return nil
}
