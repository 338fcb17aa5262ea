package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/policy"
)

// maxTokenFormBytes limits the form of a POST for a token. It has room for some 10,000 scopes.
const maxTokenFormBytes = 1 << 20

// minIssuedLife is the shortest life of a token: clients rely on it.
const minIssuedLife = time.Minute

// pullTime is how long a workload can go on with a pull that it has begun just before its own token expired.
const pullTime = 10 * time.Minute

// tokenReply is the response of the token service. It has the token under the names of distribution's token
// specification and of RFC 6749, for all clients.
type tokenReply struct {
	Token        string `json:"token"`
	AccessToken  string `json:"access_token"`
	ExpiresIn    int    `json:"expires_in"` // seconds
	IssuedAt     string `json:"issued_at"`  // RFC 3339
	Scope        string `json:"scope,omitempty"`
	RefreshToken string `json:"refresh_token,omitempty"`
}

// getToken answers GET of a token, with Basic credentials or anonymously.
func (g *gateway) getToken(ctx context.Context, x *exchange) error {
	x.w.Header().Set("Cache-Control", "no-store")
	if _, err := g.catchUp(ctx, x); err != nil {
		return err
	}
	who, err := g.auth.Authenticate(ctx, &x.login)
	scopes := parseScopes(x.query["scope"])
	if g.forgiveStale(x, scopes, err) || g.forgiveLogin(x, scopes, err) {
		return g.replyToken(ctx, x, scopes, false, "")
	}
	if err != nil {
		return x.refuseLogin(g.auth, err)
	}
	x.who, x.login.Fresh = who, true
	if who.Claims != nil || x.login.TokenSent && who.Method != login.MethodIssuer {
		// Otherwise a token could be renewed for ever.
		return x.refuseLogin(g.auth, refusal.New(login.ErrUnauthenticated, "a token cannot be exchanged for another: send a name and a password", nil))
	}
	return g.replyToken(ctx, x, scopes, x.query.Get("offline_token") == "true", "")
}

// postToken answers POST of a form with a password or a refresh token (RFC 6749 sections 4.3 and 6).
func (g *gateway) postToken(ctx context.Context, x *exchange) error {
	x.w.Header().Set("Cache-Control", "no-store")
	form, err := x.readForm()
	if err != nil {
		return err
	}
	if _, err := g.catchUp(ctx, x); err != nil {
		return err
	}
	refresh := ""
	switch form.Get("grant_type") {
	case "password":
		x.who, err = g.auth.LogIn(ctx, &x.login, form.Get("username"), form.Get("password"))
		if err == nil && !x.who.Presented {
			err = refusal.New(login.ErrUnauthenticated, "user name and password are missing", nil)
		}
	case "refresh_token":
		refresh = form.Get("refresh_token")
		x.who, err = g.auth.Refresh(refresh)
	default:
		return refusal.New(refusal.ErrTokenRequest, "grant_type is neither password nor refresh_token", nil)
	}
	scopes := parseScopes(form["scope"])
	if g.forgiveStale(x, scopes, err) {
		return g.replyToken(ctx, x, scopes, false, "")
	}
	if err != nil {
		return x.refuseLogin(g.auth, err)
	}
	x.login.Fresh = true
	return g.replyToken(ctx, x, scopes, form.Get("access_type") == "offline", refresh)
}

// readForm reads the form from the body. Parameters in the URL are ignored: URLs end up in logs.
func (x *exchange) readForm() (url.Values, error) {
	contentType, _, err := mime.ParseMediaType(x.r.Header.Get("Content-Type"))
	if err != nil || contentType != "application/x-www-form-urlencoded" {
		return nil, refusal.New(refusal.ErrTokenRequest, "the body is not application/x-www-form-urlencoded", nil)
	}
	content, err := io.ReadAll(io.LimitReader(x.body, maxTokenFormBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) > maxTokenFormBytes {
		return nil, refusal.New(refusal.ErrTokenRequest, fmt.Sprintf("the body has more than %d bytes", maxTokenFormBytes), nil)
	}
	form, err := url.ParseQuery(string(content))
	if err != nil {
		return nil, refusal.New(refusal.ErrTokenRequest, "the body is not a form", nil) // the parser's error would quote the content
	}
	return form, nil
}

// refuseLogin adds a Basic challenge, which is what the token service takes (RFC 9110 section 11.6.1).
func (x *exchange) refuseLogin(a *login.Logins, err error) error {
	if errors.Is(err, login.ErrUnauthenticated) {
		x.w.Header().Set("WWW-Authenticate", "Basic "+quote("realm", a.Service))
	}
	return err
}

// replyToken answers with a token for those of the scopes that the subject has rights to, and with a refresh token if
// one was requested or sent.
func (g *gateway) replyToken(ctx context.Context, x *exchange, scopes []scope, offline bool, refresh string) error {
	claims := login.Claims{
		Subject: x.who.Subject.String(), Access: g.grant(x.who.Subject, scopes),
		Method: x.who.Method, Generation: x.who.Generation, Secret: x.who.Secret,
	}
	if x.who.Method == login.MethodNone {
		claims.Remark = x.who.Remark
	}
	life := g.auth.TokenLife
	if x.who.Method == login.MethodIssuer || x.who.Session != "" {
		life = min(life, x.who.Until.Sub(g.now())) // it must not outlive the issuer's token, or the session
	}
	if x.who.Subject.Workload {
		life = max(life, min(g.auth.TokenLife, pullTime))
	}
	life = max(life, minIssuedLife)
	if err := g.auth.Recorder.IntoToken(ctx, &claims, x.who, life, x.login.Stale.Happened()); err != nil {
		return err
	}
	token, issued, err := g.auth.Tokens.Issue(login.AccessToken, claims, life)
	if err != nil {
		return fmt.Errorf("issue token: %w", err)
	}
	x.who.TokenID, x.granted = issued.ID, formatAccess(claims.Access)
	reply := tokenReply{
		Token: token, AccessToken: token, IssuedAt: issued.IssuedAt.UTC().Format(time.RFC3339), RefreshToken: refresh,
		ExpiresIn: int(issued.ExpiresAt.Sub(issued.IssuedAt.Time).Seconds()), Scope: x.granted,
	}
	// An issuer's users, and those of a directory, may be gone any time. A certificate and a session must end when they expire.
	kept := []login.Method{login.MethodPassword, login.MethodRobot, login.MethodSecret, login.MethodHtpasswd}
	if offline && refresh == "" && g.auth.RefreshLife > 0 && x.who.Session == "" && slices.Contains(kept, x.who.Method) {
		claims.Access = nil
		if reply.RefreshToken, _, err = g.auth.Tokens.Issue(login.RefreshToken, claims, g.auth.RefreshLife); err != nil {
			return fmt.Errorf("issue refresh token: %w", err)
		}
	}
	return x.replyJSON(http.StatusOK, "application/json", reply)
}

// grant returns the part of the scopes that the subject has rights to now. The rest is left out without an error: the
// client finds out when it tries.
func (g *gateway) grant(subject policy.Subject, scopes []scope) (granted []login.Access) {
	current := g.auth.Accounts.LocalPolicy()
	for _, asked := range scopes {
		var actions []string
		switch {
		case asked.kind == scopeRegistry && asked.name == scopeCatalog && (asked.wants(actionAll) || asked.wants(actionSearch)):
			actions = []string{actionAll}
		case asked.kind == scopeRepository && reference.ValidRepository(asked.name):
			rights := current.Rights(subject, asked.name)
			if !rights.Has(policy.Pull) && g.pullsCached(subject, asked.name) {
				rights |= policy.Pull // Each request is checked against the policy again.
			}
			for _, action := range []string{actionPull, actionPush, actionDelete} {
				if asked.wants(action) && rights.Has(actionRights[action]) {
					actions = append(actions, action)
				}
			}
		}
		granted = append(granted, login.Access{Type: asked.kind, Name: asked.name, Actions: actions})
	}
	return fitAccess(mergeAccess(granted))
}

// formatAccess formats granted access as scopes.
func formatAccess(granted []login.Access) (scopes string) {
	for i, access := range granted {
		if i > 0 {
			scopes += " "
		}
		scopes += scope{kind: access.Type, name: access.Name, actions: access.Actions}.String()
	}
	return scopes
}

// tokenPath is the path of the token service.
const tokenPath = "/token"

// challengeReason returns the sentinel if logging in can cure the error.
func challengeReason(err error) error {
	for _, reason := range []error{login.ErrUnauthenticated, refusal.ErrInsufficientScope} {
		if errors.Is(err, reason) {
			return reason
		}
	}
	return nil
}

// challenge adds WWW-Authenticate to the response. It is one Bearer challenge, since several clients read only the
// first, and has an error parameter only if a token was sent, since containerd gives up at the second error. It returns
// the error for the response.
func (x *exchange) challenge(a *login.Logins, reason, err error) error {
	realm, realmErr := x.realm(a)
	if realmErr != nil {
		return realmErr
	}
	parameters := []string{quote("realm", realm), quote("service", a.Service)}
	if needed := x.neededScope(); needed != "" {
		parameters = append(parameters, quote("scope", needed))
	}
	switch {
	case errors.Is(reason, refusal.ErrInsufficientScope):
		parameters = append(parameters, quote("error", "insufficient_scope"))
	case x.login.TokenSent:
		parameters = append(parameters, quote("error", "invalid_token"))
	}
	x.w.Header().Set("WWW-Authenticate", "Bearer "+strings.Join(parameters, ","))
	return err
}

// realm returns the URL of the token service: the configured one, or on the host that the client used, since some
// clients send their password to no other host.
func (x *exchange) realm(a *login.Logins) (string, error) {
	if a.Realm != "" {
		return a.Realm, nil
	}
	if !proxies.ValidHost(x.origin.Host) {
		return "", refusal.New(refusal.ErrHostInvalid, "the request has no valid Host, which the token URL needs", nil)
	}
	return x.origin.Scheme + "://" + x.origin.Host + x.origin.Prefix + tokenPath, nil
}
