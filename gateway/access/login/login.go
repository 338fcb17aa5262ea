// Package login authenticates clients: by passwords of accounts or of a file, by tokens of this cluster or of other
// issuers, and by certificates. It slows down those who guess passwords.
package login

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/singleflight"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Accounts is this node's view of accounts, policy and keys. After CatchUp it includes every change acknowledged
// before, on any node.
type Accounts interface {
	// LocalAccount returns an account by its name, ignoring case. It fails with ErrAccountUnknown.
	LocalAccount(name string) (*proto.Account, error)
	// LocalPolicy returns the current policy.
	LocalPolicy() *policy.Compiled
	// TokenKeys returns the keys that sign tokens, newest first.
	TokenKeys() []*proto.TokenKey
	// CatchUp fails with ErrUnavailable.
	CatchUp(ctx context.Context) error
	// CatchUpForContent is CatchUp for reads by digest: without a quorum it does not fail, but calls
	// metadata.NoteStale.
	CatchUpForContent(ctx context.Context) error
	// CatchUpForNames is CatchUp for reads of tags and lists: it acts as CatchUpForContent if the operator prefers
	// stale answers to none.
	CatchUpForNames(ctx context.Context) error
}

// AuthConfig configures authentication. Zero fields take the defaults.
type AuthConfig struct {
	// Accounts are the cluster's accounts.
	Accounts Accounts
	// Service is the registry's name, the audience of tokens. It must be the same on all nodes. Default "atoll".
	Service string
	// Realm is the URL of the token service for clients. By default it is /token at the host that the client used.
	Realm string
	// TokenLife is the life of access tokens: at least a minute, which clients rely on. Default 30 min.
	TokenLife time.Duration
	// RefreshLife is how long clients can renew access tokens with a refresh token instead of the password. 0 for no
	// refresh tokens: clients then store the password.
	RefreshLife time.Duration
	// Sessions keeps logins that last; nil for none.
	Sessions Sessions
	// Htpasswd has further users; nil for none. An account takes precedence over a user of the same name.
	Htpasswd *Htpasswd
	// Issuers are other issuers whose tokens are accepted.
	Issuers []Issuer
	// Workloads lets in pods and pipelines by the issuers that the cluster has on record; nil for none. New connects it.
	Workloads *Workloads
	// Browsers lets people log in at those issuers with a browser; nil for nobody. New connects it.
	Browsers *Browsers
	// Directory has further users, who come last; nil for none.
	Directory Directory
	// LoginLife is the shortest life of an issuer's token, counted from when it was issued: CI jobs get tokens for
	// minutes, log in once, and push at the end. 0 for the token's own expiry.
	LoginLife time.Duration
	// NoOperateByPassword denies the right to operate to every login that a password is enough for.
	NoOperateByPassword bool
	// NoPasswords refuses those logins altogether.
	NoPasswords bool
	// SessionUsed is told when somebody uses a session that has an idle time; nil for nobody.
	SessionUsed func(context.Context, *proto.Session) error
	// CheckCertificate can refuse the verified chain of a client certificate; nil accepts all.
	CheckCertificate func(*tls.ConnectionState) error
	// Recorder keeps the groups of those who come from an issuer or the directory. By default there is one without a store.
	Recorder *Recorder
	// Used is told the account of each request, and must not wait; nil for nobody.
	Used func(account string)
	// Guesses throttles guesses of other secrets along with failed logins; nil for none. New connects it.
	Guesses *Guesses
	// Rehasher replaces imported hashes at the first login; nil to keep them.
	Rehasher Rehasher
	// StaleLogins lets clients whose login fails pull as anonymous; nil for never.
	StaleLogins *StaleLogins
	// Log is told of claims that issuers' tokens lack.
	Log zerolog.Logger
}

// defaultTokenLife is the default for AuthConfig.TokenLife.
const defaultTokenLife = 30 * time.Minute

// MaxNameBytes is the longest name in a password file, and how much of a name is remembered after a failed login.
const MaxNameBytes = 200

// IssuerUser is the user name for logging in with an issuer's token as password. No account can have it.
const IssuerUser = "_oidc"

// Method is how a client has logged in.
type Method string

// Login methods.
const (
	MethodNone     Method = "anonymous"
	MethodPassword Method = "password"
	MethodRobot    Method = "robot"
	// MethodSecret is a user's secret for programs.
	MethodSecret   Method = "secret"
	MethodHtpasswd Method = "htpasswd"
	MethodIssuer   Method = "oidc"
	// MethodDirectory is a password of an LDAP directory.
	MethodDirectory Method = "ldap"
	// MethodCertificate is a TLS client certificate.
	MethodCertificate Method = "certificate"
	// MethodInvitation is the code of an invitation. It is good for setting a password only, and no token can claim it.
	MethodInvitation Method = "invitation"
	// MethodOperator is the operator's socket. No token can claim it.
	MethodOperator Method = "operator"
)

// restsOnPassword reports whether a password is enough to log in so. It is enough to make a personal secret.
// Sessions and tokens have the method of the login that began them.
func (m Method) restsOnPassword() bool {
	return m == MethodPassword || m == MethodHtpasswd || m == MethodDirectory || m == MethodSecret
}

// Identity is an authenticated client.
type Identity struct {
	Subject policy.Subject
	Method  Method
	// Generation and Secret are those of the account at login, see Claims. Without an account, Generation is that of
	// metadata.EndedLogins.
	Generation uint64
	Secret     string
	// Claims are those of the token sent with the request; nil for credentials, which carry all rights of the subject.
	// Read-only.
	Claims *Claims
	// TokenID identifies the token in logs.
	TokenID string
	// Presented is false if the request had no credentials at all.
	Presented bool
	// Session names the session that came with the request; empty for none.
	Session string
	// Until is when the credentials expire; zero if unknown.
	Until time.Time
	// Duty names what the cluster does by itself with MethodOperator, such as mirror:NAME.
	Duty string
	// Remark says why groups from an issuer or a directory may be missing, or why the client is taken for anonymous; else it is empty.
	Remark string
	// recorded is the id of the record that the groups were read from; empty for none.
	recorded string
	// issuer and idToken are those of a login with a browser that has just ended.
	issuer, idToken string
}

// Explained adds the remark to the message of a refusal for lack of rights.
func (who Identity) Explained(refused string) string {
	if who.Remark == "" {
		return refused
	}
	return refused + "; " + who.Remark
}

// Name returns the name for logs and for records of uploads; empty if unknown, and without authentication.
func (who Identity) Name() string {
	switch who.Method {
	case "":
		return ""
	case MethodOperator:
		return cmp.Or(who.Duty, string(MethodOperator))
	default:
		return strings.ToValidUTF8(who.Subject.String(), "\uFFFD") // password files may have invalid UTF-8
	}
}

// Attempt is a login attempt: the credentials of a request, and what came of them.
type Attempt struct {
	// Authorization is the Authorization header; empty for none. Several says that there were several different ones.
	Authorization string
	Several       bool
	// Certified is the name in a verified client certificate; empty for none.
	Certified string
	// Connection has that certificate.
	Connection *tls.ConnectionState
	// Unattended says that a page has asked by itself, which keeps no session alive.
	Unattended bool
	// Client is the client's address.
	Client netip.Addr
	// Stale records whether accounts were read without a quorum.
	Stale *metadata.Stale
	// ContinuesUpload says that the request continues an upload, which only its owner can do.
	ContinuesUpload bool

	// Name is the name in the credentials, right or wrong, if it may be logged (see isNobodysName). Tried says that
	// there were credentials, Fresh that a password was newly verified, TokenSent that there was a token. For client
	// certificates, Tried and Fresh are set only when the login is to be logged (see certificateLogin).
	Name                    string
	Tried, Fresh, TokenSent bool
	// Outlived says that the token has expired, and is valid only to continue a recorded upload.
	Outlived bool
}

// outlivedFor is how long an upload may continue with an expired token: clients cannot get a new one during a push that
// takes hours.
const outlivedFor = 24 * time.Hour

// Logins authenticates clients.
type Logins struct {
	AuthConfig
	// Tokens issues and verifies tokens.
	Tokens *Tokens
	// Pressure hears when checks of passwords have to wait; nil for nobody.
	Pressure *share.Pressure
	// Hasher verifies passwords.
	Hasher   *Hasher
	throttle *throttle
	// rehashes shares concurrent replacements of the same imported hash.
	rehashes singleflight.Group
	// renewals shares concurrent renewals of the same session.
	renewals singleflight.Group
	// tries shares concurrent checks of the same password by the same client.
	tries   singleflight.Group
	issuers map[string]*issuer
	people  *people // of the directory; nil without one
	// certificates remembers logins by client certificate.
	certificates certificateLogins
	now          func() time.Time
}

// New returns the authentication for a configuration. logins are the metrics of password checks, failed those of
// throttled logins.
func New(cfg AuthConfig, logins, failed limit.Metrics, now func() time.Time) *Logins {
	cfg.Service = cmp.Or(cfg.Service, "atoll")
	if cfg.TokenLife <= 0 {
		cfg.TokenLife = defaultTokenLife
	}
	if cfg.Recorder == nil {
		cfg.Recorder = NewRecorder(nil, cfg.Accounts.LocalPolicy, cfg.Log, now)
	}
	a := &Logins{
		AuthConfig: cfg, Tokens: NewTokens(cfg.Accounts.TokenKeys, cfg.Service, now), issuers: make(map[string]*issuer), now: now,
		Hasher: newHasher(logins, now), throttle: newThrottle(failed),
		certificates: certificateLogins{bounded.Cache[certificateLogin, time.Time](maxProven)},
	}
	a.Hasher.cost = func() int { return max(metadata.PasswordCost, cfg.Htpasswd.maxCost()) }
	for _, known := range cfg.Issuers {
		a.issuers[known.URL] = newIssuer(known, cfg.LoginLife, cfg.Log, now)
	}
	if cfg.Directory != nil {
		a.people = newPeople(cfg.Directory, logins, now)
	}
	if cfg.Browsers != nil {
		cfg.Browsers.logins = a
	}
	if cfg.Workloads != nil {
		cfg.Workloads.logins = a
	}
	if cfg.Guesses != nil {
		cfg.Guesses.logins = a
	}
	return a
}

// Authenticate identifies the client of a request. It fails with ErrUnauthenticated if the credentials are wrong;
// without credentials, the identity is anonymous. The caller must have caught up with Accounts.
func (a *Logins) Authenticate(ctx context.Context, try *Attempt) (Identity, error) {
	who, err := a.identify(ctx, try)
	who.Subject.OperateDenied = a.NoOperateByPassword && who.Method.restsOnPassword()
	return who, err
}

func (a *Logins) identify(ctx context.Context, try *Attempt) (Identity, error) {
	if try.Several {
		return Identity{}, refusal.New(ErrUnauthenticated, "the request has several Authorization headers", nil)
	}
	scheme, credentials, _ := strings.Cut(try.Authorization, " ")
	credentials = strings.TrimSpace(credentials)
	switch {
	case try.Authorization == "" && try.Certified != "":
		return a.byCertificate(try)
	case try.Authorization == "":
		return Identity{Method: MethodNone}, nil
	case strings.EqualFold(scheme, "Basic"):
		name, password, ok := parseBasic(credentials)
		if !ok {
			return Identity{}, refusal.New(ErrUnauthenticated, "the Basic credentials are not NAME:PASSWORD in Base64", nil)
		}
		return a.LogIn(ctx, try, name, password)
	case strings.EqualFold(scheme, "Bearer"):
		try.TokenSent = true
		if metadata.IsSessionSecret(credentials) {
			return a.session(ctx, try, credentials)
		}
		return a.byToken(ctx, try, credentials)
	}
	return Identity{}, refusal.New(ErrUnauthenticated, "the Authorization header is neither Basic nor Bearer", nil)
}

// parseBasic parses Basic credentials (RFC 7617).
func parseBasic(credentials string) (name, password string, ok bool) {
	decoded, err := base64.StdEncoding.DecodeString(credentials)
	if err != nil {
		return "", "", false
	}
	return strings.Cut(string(decoded), ":")
}

// Refresh returns the identity of a refresh token.
func (a *Logins) Refresh(token string) (Identity, error) {
	claims, err := a.Tokens.Verify(RefreshToken, token)
	if err != nil {
		return Identity{}, tokenError(claims, err)
	}
	who, err := a.resume(claims)
	who.Claims = nil // a refresh token does not limit rights
	return who, tokenError(claims, err)
}

// byToken returns the identity of a bearer token.
func (a *Logins) byToken(ctx context.Context, try *Attempt, token string) (Identity, error) {
	if a.isForeign(token) {
		return a.byIssuer(ctx, token)
	}
	claims, err := a.Tokens.Verify(AccessToken, token)
	if errors.Is(err, ErrTokenExpired) && try.ContinuesUpload && a.now().Sub(claims.ExpiresAt.Time) < outlivedFor {
		try.Outlived, err = true, nil
	}
	if errors.Is(err, ErrTokenKey) && try.Stale.Happened() {
		// The key may be a new one that has not reached this node.
		return Identity{}, fmt.Errorf("look for a token's key: %w", metadata.ErrUnavailable)
	}
	if err != nil {
		return Identity{}, tokenError(claims, err)
	}
	who, err := a.resume(claims)
	if errors.Is(err, metadata.ErrLoginUnknown) && try.Stale.Happened() {
		return Identity{}, fmt.Errorf("look for a token's groups: %w", metadata.ErrUnavailable) // as above
	}
	return who, tokenError(claims, err)
}

// tokenError turns problems with a token into ErrUnauthenticated; other errors pass. claims are those of a token that
// was valid once, else nil.
func tokenError(claims *Claims, err error) error {
	for _, refused := range []error{ErrTokenMalformed, ErrTokenExpired, ErrTokenKey} {
		if errors.Is(err, refused) {
			err = fmt.Errorf("%w: %w", ErrUnauthenticated, err)
			break
		}
	}
	if claims != nil && errors.Is(err, ErrUnauthenticated) {
		return &EndedTokenError{Claims: claims, cause: err}
	}
	return err
}

// EndedTokenError refuses a token that was valid once. It names its subject for the logs.
type EndedTokenError struct {
	Claims *Claims
	cause  error
}

// Error implements error.
func (e *EndedTokenError) Error() string {
	return fmt.Sprintf("%v (token %s of %s)", e.cause, e.Claims.ID, e.Claims.Subject)
}

// Unwrap returns why the token is no longer valid.
func (e *EndedTokenError) Unwrap() error { return e.cause }

// resume returns the identity for a token's claims if the subject could still log in: the account exists, is enabled,
// and has the same generation.
func (a *Logins) resume(claims *Claims) (Identity, error) {
	who := Identity{
		Method: claims.Method, Generation: claims.Generation, Secret: claims.Secret, Claims: claims, TokenID: claims.ID, Presented: true,
		Until: claims.ExpiresAt.Time,
	}
	subject, err := policy.ParseSubject(claims.Subject)
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrUnauthenticated, err)
	}
	if a.NoPasswords && claims.Method.restsOnPassword() {
		return Identity{}, errNoPasswords
	}
	who.Subject = subject
	switch claims.Method {
	case MethodNone:
		who.Subject = policy.Subject{}
		who.Remark = claims.Remark
		return who, nil
	case MethodIssuer, MethodDirectory:
		return a.resumeOutsider(who, claims)
	case MethodHtpasswd:
		return who, a.checkHtpasswd(subject, claims.Generation)
	case MethodPassword, MethodRobot, MethodSecret, MethodCertificate:
		account, err := a.account(subject.Name)
		if err != nil {
			return Identity{}, err
		}
		if account == nil || metadata.SubjectOf(account).Kind != subject.Kind || account.GetGeneration() != claims.Generation {
			return Identity{}, fmt.Errorf("%w: %w", ErrUnauthenticated, ErrTokenRevoked)
		}
		if err := checkSecret(account, claims.Secret, a.now()); err != nil {
			return Identity{}, fmt.Errorf("%w: %w", ErrUnauthenticated, err)
		}
		who.Subject = metadata.SubjectOf(account)
		return who, nil
	}
	return Identity{}, fmt.Errorf("%w: unknown method %q", ErrUnauthenticated, claims.Method)
}

// checkHtpasswd fails unless the user's password is the same as when the token was issued, and their logins were not ended since.
func (a *Logins) checkHtpasswd(subject policy.Subject, generation uint64) error {
	account, err := a.Accounts.LocalAccount(subject.Name)
	if err != nil && !errors.Is(err, metadata.ErrAccountUnknown) {
		return fmt.Errorf("look up account: %w", err)
	}
	hash := a.Htpasswd.hash(subject.Name)
	ended, err := a.ended(subject)
	if err != nil {
		return err
	}
	if account != nil && !isRobot(account) || hash == nil || ended.Removed || ended.Generation != generation^generationOf(hash) {
		return fmt.Errorf("%w: %w", ErrUnauthenticated, ErrTokenRevoked)
	}
	return nil
}

// account returns an enabled account; nil if there is none.
func (a *Logins) account(name string) (*proto.Account, error) {
	account, err := a.Accounts.LocalAccount(name)
	switch {
	case errors.Is(err, metadata.ErrAccountUnknown):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("look up account: %w", err)
	case account.GetDisabled():
		return nil, nil
	}
	return account, nil
}

// checkSecret fails with ErrTokenRevoked unless the account still has the secret, and also with ErrSecretExpired if that has
// expired. An empty id stands for the password, which the generation covers.
func checkSecret(account *proto.Account, id string, now time.Time) error {
	at := slices.IndexFunc(account.GetSecrets(), func(secret *proto.AccountSecret) bool { return secret.GetId() == id })
	switch {
	case id == "":
		return nil
	case at < 0:
		return ErrTokenRevoked
	case isExpired(account.GetSecrets()[at], now):
		return fmt.Errorf("%w: %w", ErrTokenRevoked, ErrSecretExpired)
	}
	return nil
}

func isExpired(secret *proto.AccountSecret, now time.Time) bool {
	expires := secret.GetExpiresUnixMs()
	return expires != 0 && now.UnixMilli() >= expires
}
