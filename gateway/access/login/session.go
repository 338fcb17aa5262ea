package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Sessions keeps logins that last for hours: of browsers and of the command line. *metadata.Store does.
type Sessions interface {
	// LocalSession returns the session with a secret. It fails with ErrSessionUnknown.
	LocalSession(secret string, now time.Time) (*proto.Session, error)
	// PutSession records one.
	PutSession(ctx context.Context, session *proto.Session) error
	// LocalEndedLogins tells how an operator has ended the logins of a subject without an account.
	LocalEndedLogins(subject string) (metadata.EndedLogins, error)
}

// SessionCookie is the name of the cookie in which browsers have a session's secret.
const SessionCookie = "atoll_session"

// ErrNoSession says that who has not logged in can't begin a session.
var ErrNoSession = errors.New("log in with a name and a password or secret to begin a session")

// Begin begins a session of somebody who has just logged in, and returns its secret and when it ends: with what they have logged in with, at
// the latest. That may be another session. client is what they use, for people. If r is nil, the session lists all groups itself.
func (r *Recorder) Begin(ctx context.Context, sessions Sessions, who Identity, client string, ends time.Time) (secret string, until time.Time, err error) {
	if !who.Presented || who.Claims != nil || who.Method == MethodOperator || who.Method == MethodCertificate {
		return "", ends, ErrNoSession
	}
	if !who.Until.IsZero() && who.Until.Before(ends) {
		ends = who.Until
	}
	secret, sum := metadata.NewSessionSecret()
	session := &proto.Session{
		Sha256: sum, Subject: who.Subject.String(), Method: string(who.Method), Generation: who.Generation, SecretId: who.Secret,
		Client: client, ExpiresUnixMs: ends.UnixMilli(),
	}
	switch {
	case !who.Method.BringsGroups():
	case r == nil:
		session.Groups = who.Subject.Groups
	default:
		if err := r.intoSession(ctx, session, who); err != nil {
			return "", ends, fmt.Errorf("begin session: %w", err)
		}
	}
	if err := sessions.PutSession(ctx, session); err != nil {
		return "", ends, fmt.Errorf("begin session: %w", err)
	}
	return secret, ends, nil
}

// session returns the identity behind a session's secret. It stays valid for as long as the login that began it would.
func (a *Logins) session(ctx context.Context, try *Attempt, secret string) (Identity, error) {
	if a.Sessions == nil {
		return Identity{}, refusal.New(ErrUnauthenticated, "there are no sessions here", nil)
	}
	session, err := a.Sessions.LocalSession(secret, a.now())
	if errors.Is(err, metadata.ErrSessionUnknown) {
		return Identity{}, refusal.New(ErrUnauthenticated, "the session has ended: log in again", nil)
	}
	if err != nil {
		return Identity{}, err
	}
	until := time.UnixMilli(max(session.GetExpiresUnixMs(), session.GetLatestUnixMs()))
	who, err := a.resume(&Claims{
		Subject: session.GetSubject(), ExpiresAt: jwt.NewNumericDate(until),
		Method: Method(session.GetMethod()), Groups: session.GetGroups(), Generation: session.GetGeneration(), Secret: session.GetSecretId(),
		Login: session.GetLoginId(),
	})
	who.Claims = nil // All that the subject may do.
	who.Session = fmt.Sprintf("%x", session.GetSha256())
	if err == nil && session.GetIdleMs() > 0 && a.SessionUsed != nil && !try.Unattended && !try.Stale.Happened() {
		ctx, cancel := context.WithTimeout(ctx, renewalWait)
		defer cancel()
		_, _, _ = a.renewals.Do(who.Session, func() (any, error) { return nil, a.SessionUsed(ctx, session) }) // The next request tries again.
	}
	return who, err
}

// renewalWait is how long a request waits for its session's idle time to start anew.
const renewalWait = 2 * time.Second

// SessionOf returns the session's secret that a browser sends; empty for none.
func SessionOf(r *http.Request) string {
	cookie, err := r.Cookie(SessionCookie)
	if err != nil || !metadata.IsSessionSecret(cookie.Value) {
		return ""
	}
	return cookie.Value
}
