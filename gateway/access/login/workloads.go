package login

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/proto"
)

// Workloads verifies the tokens of pods and pipelines, by the issuers and keys that the cluster has on record. The key decides which
// issuer a token is from, since many Kubernetes clusters have the same name in theirs.
type Workloads struct {
	Keys   WorkloadKeys
	logins *Logins
}

// WorkloadKeys has the issuers on record, and keeps their keys up to date.
type WorkloadKeys interface {
	// Issuers returns them by name.
	Issuers() []*proto.Issuer
	// IsShadowed reports whether a source of logins in the node's settings has an issuer's prefix. Its tokens don't count then.
	IsShadowed(name string) bool
	// Await is told of a token with an unknown key, and reports whether that key has arrived since.
	Await(context.Context, UnknownKey) bool
}

// UnknownKey is what an unverified token says of its key.
type UnknownKey struct {
	ID string
	// Tried are the records that have not accepted the token, and Suspects those of them that would if they had its key.
	Tried, Suspects []*proto.Issuer
}

// unknownKeyError refuses a token for which no issuer has both the key and the terms.
type unknownKeyError struct {
	error
	key UnknownKey
}

func (e *unknownKeyError) Unwrap() error { return e.error }

// Check returns whom the token of any issuer would log in. Its error says for people why it would not.
func (w *Workloads) Check(ctx context.Context, token string) (Identity, error) {
	if w.logins == nil {
		return Identity{}, errors.New("nobody logs in here (auth.enabled is false)")
	}
	if tokenIssuerOf(token) == "" {
		return Identity{}, errors.New("it is no JSON Web Token of an issuer, which has three parts with dots between them")
	}
	who, err := w.logins.byIssuer(ctx, token)
	if refused, is := errors.AsType[*refusal.Refusal](err); is {
		err = errors.New(refused.Message)
	}
	return who, err
}

// issuers returns none if w is nil.
func (w *Workloads) issuers() []*proto.Issuer {
	if w == nil {
		return nil
	}
	return w.Keys.Issuers()
}

// verify returns the workload of a token, also if it refuses the token for its times.
func (w *Workloads) verify(text string) (external, error) {
	issuers := w.issuers()
	token := parseWorkloadToken(text)
	if token == nil || len(issuers) == 0 {
		return external{}, errNoIssuer
	}
	var suspects []*proto.Issuer
	var misfit error
	for _, issuer := range issuers {
		subject, err := token.subjectAt(issuer)
		if w.Keys.IsShadowed(issuer.GetName()) {
			err = errors.New("the node's settings use that name as a prefix: tell an operator")
		}
		switch key := token.keyAmong(issuer.GetKeys()); {
		case key != nil && err == nil:
			return w.admit(token, issuer, external{subject: subject, basis: basisOf(issuer, key)})
		case key != nil:
			misfit = refuseToken(ErrTokenMalformed, "the token is signed by issuer %s, but %v", issuer.GetName(), err)
		case err == nil:
			suspects = append(suspects, issuer)
		}
	}
	unknown := refuseToken(ErrTokenKey, "no issuer of this registry has the key %.80q that has signed the token: "+
		"an operator must add the issuer, or its new keys", token.keyID)
	return external{}, &unknownKeyError{cmp.Or(misfit, unknown), UnknownKey{token.keyID, issuers, suspects}}
}

// admit checks the times of a verified token.
func (w *Workloads) admit(token *workloadToken, issuer *proto.Issuer, who external) (external, error) {
	expires := claimTime(token.claims, "exp")
	who.setLife(token.claims, claimTime(token.claims, "iat"), expires, time.Duration(issuer.GetLoginLifeMs())*time.Millisecond)
	switch now := w.logins.now(); {
	case expires.IsZero():
		return who, refuseToken(ErrTokenMalformed, "the token never expires: use one that does")
	case now.Add(issuerSkew).Before(who.from):
		return who, refuseToken(ErrTokenMalformed, "the token is not valid before %s: check the clocks", who.from.UTC().Format(time.RFC3339))
	case !now.Before(who.until):
		return who, refuseToken(ErrTokenExpired, "the token of %s expired at %s: get a new one, or for longer jobs, "+
			"have an operator run 'atoll issuer change %s --login-life TIME'", who.subject, who.until.UTC().Format(time.RFC3339), issuer.GetName())
	}
	return who, nil
}

func refuseToken(reason error, format string, args ...any) error {
	return refusal.New(reason, fmt.Sprintf(format, args...), nil)
}

// basisOf names the key and the terms on which a workload was let in. Its access tokens and sessions end when these change.
func basisOf(issuer *proto.Issuer, key *proto.IssuerKey) string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%q %q %q %d ", issuer.GetKind(), issuer.GetAudience(), issuer.GetRequired(), issuer.GetLoginLifeMs())
	hash.Write(key.GetPublic())
	return base64.RawURLEncoding.EncodeToString(hash.Sum(nil))
}

// stillAccepts reports whether the basis of a workload's login is still there.
func (w *Workloads) stillAccepts(workload, basis string) bool {
	name, _, _ := strings.Cut(workload, ":")
	for _, issuer := range w.issuers() {
		if issuer.GetName() == name && !w.Keys.IsShadowed(name) {
			return slices.ContainsFunc(issuer.GetKeys(), func(key *proto.IssuerKey) bool { return basisOf(issuer, key) == basis })
		}
	}
	return false
}
