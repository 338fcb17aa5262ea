package login

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// A foreign token is from an issuer in the node's settings, or from one that the cluster has on record for workloads.

var errNoIssuer = refusal.New(ErrUnauthenticated, "the password of "+IssuerUser+" is not a token of a configured issuer", nil)

// isForeign reports whether a bearer token is for an issuer to judge.
func (a *Logins) isForeign(token string) bool {
	hasRecords := len(a.Workloads.issuers()) > 0
	if len(a.issuers) == 0 && !hasRecords || a.Tokens.known(token) {
		return false // the fast path
	}
	named := tokenIssuerOf(token)
	return a.issuerNamed(named) != nil || hasRecords && named != "" && named != tokenIssuer
}

// issuerNamed returns an issuer of the settings, or nil.
func (a *Logins) issuerNamed(named string) *issuer {
	if known := a.issuers[named]; known != nil {
		return known
	}
	// If only slashes differ, the settings are likely to be wrong. That issuer refuses the token, and can say why.
	for _, cfg := range a.Issuers {
		if strings.TrimRight(cfg.URL, "/") == strings.TrimRight(named, "/") {
			return a.issuers[cfg.URL]
		}
	}
	return nil
}

// byIssuer returns the identity of a foreign token.
func (a *Logins) byIssuer(ctx context.Context, token string) (Identity, error) {
	who, err := a.verifyForeign(ctx, token)
	if err != nil {
		return Identity{}, tokenError(who.claims(), err)
	}
	ended, err := a.ended(who.subject)
	if err != nil {
		return Identity{}, err
	}
	if !ended.Last.IsZero() && !who.issued.After(ended.Last) {
		return Identity{}, tokenError(who.claims(), refusal.New(fmt.Errorf("%w: %w", ErrUnauthenticated, ErrTokenRevoked),
			"token was revoked, since an operator has ended the logins of its subject: get a new one", nil))
	}
	return Identity{
		Subject: who.subject, Method: MethodIssuer, Generation: ended.Generation, Secret: who.basis, TokenID: who.tokenID,
		Presented: true, Until: who.until, Remark: who.remark,
	}, nil
}

// verifyForeign asks the issuers on record first, since that needs no network, and then the one of the settings that the token names.
func (a *Logins) verifyForeign(ctx context.Context, token string) (external, error) {
	who, err := a.Workloads.verify(token)
	if who.subject.Workload {
		return who, err
	}
	unknown, lacksKey := errors.AsType[*unknownKeyError](err)
	if configured := a.issuerNamed(tokenIssuerOf(token)); configured != nil {
		other, otherErr := configured.verify(ctx, token)
		if !lacksKey || other.subject.Name != "" {
			return other, otherErr
		}
		err = otherErr
	}
	if lacksKey && a.Workloads.Keys.Await(ctx, unknown.key) {
		return a.Workloads.verify(token)
	}
	return external{}, err
}
