package login

import (
	"cmp"
	"context"
	"crypto/fips140"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/rs/zerolog"
	"golang.org/x/sync/singleflight"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Issuer is an OpenID Connect issuer whose tokens are accepted: a company's login, or a CI service.
type Issuer struct {
	// URL is the issuer as its tokens name it. The discovery document is below it.
	URL string
	// Audience is the required audience of tokens; empty to accept none, for an issuer where people log in with browsers alone.
	Audience string
	// UsernameClaim and GroupsClaim are the claims with the user's name and groups. Default "sub", and no groups.
	// Dots lead into nested claims, here and in RequiredClaim.
	UsernameClaim, GroupsClaim string
	// RequiredClaim, NAME=VALUE, is a claim that tokens must have; empty for none. With an issuer that serves
	// everybody, it separates our tokens from strangers'.
	RequiredClaim string
	// Prefix precedes names and groups in policies, so that an issuer cannot name one of atoll's accounts.
	Prefix string
	// Roots verify the issuer's server; nil for the system's.
	Roots *x509.CertPool
	// CA is their file, for when Roots is nil.
	CA *textfile.Authorities
	// ClientID is what the issuer calls this registry, so that people can log in there with browsers; empty if they can't.
	ClientID string
	// ClientSecretFile has the client's secret; empty for a public client. It is read at each login.
	ClientSecretFile string
	// Scopes are what a login asks for, with spaces between them. Default defaultScopes.
	Scopes string
	// Name is the issuer's for people. Default: its host.
	Name string
	// Health is told how requests to the issuer end; nil for nobody.
	Health *IssuerHealth
	// Network makes the connections.
	Network dial.Network
}

// defaultScopes are those that every issuer knows.
const defaultScopes = "openid profile email"

const (
	// issuerTimeout limits one request to an issuer.
	issuerTimeout = 5 * time.Second
	// IssuerPause is the pause after a failed request.
	IssuerPause = 10 * time.Second
	// maxIssuerBytes limits an issuer's response.
	maxIssuerBytes = 1 << 20
	// maxIssuerTokens is how many verified tokens of one issuer are remembered, if not longer than maxIssuerTokenBytes.
	maxIssuerTokens     = 1 << 12
	maxIssuerTokenBytes = 32 << 10
	// issuerSkew is how far an issuer's clock may be ahead.
	issuerSkew = 5 * time.Minute
)

// Sustained rate and burst of requests to one issuer. Each token with an unknown key causes one, and anybody can forge
// such a token.
const (
	issuerRequestsPerMinute = 6
	IssuerRequestBurst      = 6
)

// The same for people who log in with browsers. Each login takes two requests, and anybody can pretend to come back from one.
const (
	browserRequestsPerSecond = 20
	browserRequestBurst      = 100
)

// issuerAlgorithms are the accepted signature algorithms; none with a shared secret.
var issuerAlgorithms = []string{
	oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA,
}

// issuer verifies the tokens of one Issuer. Its keys are fetched when first needed; only clients with its tokens wait
// for that.
type issuer struct {
	Issuer
	// client fetches the issuer's keys, people its answers about people who log in with browsers.
	client, people *http.Client
	now            func() time.Time
	// loginLife is the shortest life of a token, see AuthConfig.LoginLife.
	loginLife time.Duration
	open      singleflight.Group
	// verified remembers the content of verified tokens.
	verified *lru.Cache[[sha256.Size]byte, external]
	log      zerolog.Logger
	// findings are about claims. shown has the settings whose claim some token has had, as keys.
	findings *findings
	shown    sync.Map

	mu       sync.Mutex // guards what follows
	provider *provider
	failure  error
	retryAt  time.Time
}

// external is the subject of an issuer's token.
type external struct {
	subject policy.Subject
	// remark is that of Identity.
	remark string
	// basis is set for a workload, see basisOf.
	basis string
	// idToken is that of Identity.
	idToken string
	// tokenID is the token's "jti"; it may be empty.
	tokenID string
	// issued is when the token was issued, zero if it doesn't say.
	issued time.Time
	// from is when the token becomes valid, zero for always; until is when it expires.
	from, until time.Time
}

// claims returns the subject as claims of our own tokens; nil if unknown.
func (e external) claims() *Claims {
	if e.subject.Name == "" {
		return nil
	}
	return &Claims{Subject: e.subject.String(), ID: e.tokenID, Method: MethodIssuer}
}

func newIssuer(cfg Issuer, loginLife time.Duration, log zerolog.Logger, now func() time.Time) *issuer {
	verified := bounded.Cache[[sha256.Size]byte, external](maxIssuerTokens)
	cfg.UsernameClaim = cmp.Or(cfg.UsernameClaim, "sub")
	cfg.Scopes = cmp.Or(cfg.Scopes, defaultScopes)
	if address, err := url.Parse(cfg.URL); cfg.Name == "" && err == nil {
		cfg.Name = address.Host
	}
	return &issuer{
		Issuer: cfg, now: now, loginLife: loginLife, verified: verified, log: log, findings: cfg.Health.claimFindings(),
		client: newIssuerClient(cfg, issuerRequestsPerMinute/60.0, IssuerRequestBurst), people: newIssuerClient(cfg, browserRequestsPerSecond, browserRequestBurst),
	}
}

// verify returns the subject of a token, also with ErrTokenExpired. It fails with ErrTokenMalformed, ErrTokenExpired,
// or ErrIssuerUnavailable.
func (i *issuer) verify(ctx context.Context, token string) (external, error) {
	hash := sha256.Sum256([]byte(token))
	who, found := i.verified.Get(hash)
	if !found {
		verified, err := i.verifySignature(ctx, token, i.Audience)
		if err != nil {
			return external{}, err
		}
		if who, err = i.read(verified); err != nil {
			return external{}, refusal.New(fmt.Errorf("%w: issuer %s", ErrTokenMalformed, i.URL),
				fmt.Sprintf("the token is from %s, but this registry can't let you in: %v: ask an operator", i.Name, err), nil)
		}
		if len(token) <= maxIssuerTokenBytes {
			i.verified.Add(hash, who)
		}
	}
	switch now := i.now(); {
	case now.Add(issuerSkew).Before(who.from):
		return external{}, fmt.Errorf("%w: issuer %s: it is not valid yet", ErrTokenMalformed, i.URL)
	case !now.Before(who.until):
		return who, ErrTokenExpired
	}
	return who, nil
}

// verifySignature checks everything about a token except its times and who it is about.
func (i *issuer) verifySignature(ctx context.Context, token, audience string) (*oidc.IDToken, error) {
	known, err := i.connect(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, issuerTimeout)
	defer cancel()
	var keysErr error
	var verified *oidc.IDToken
	fips140.WithoutEnforcement(func() { // The library takes the SHA-1 thumbprints of the keys' certificates, and would panic.
		verified, err = known.verifier.Verify(context.WithValue(ctx, keysErrorKey{}, &keysErr), token)
	})
	switch {
	case errors.Is(keysErr, ErrIssuerUnavailable) || ctx.Err() != nil:
		return nil, i.unavailable(errors.Join(keysErr, ctx.Err()))
	case err != nil:
		return nil, fmt.Errorf("%w: issuer %s: %w", ErrTokenMalformed, i.URL, err)
	case audience == "":
		return nil, refusal.New(fmt.Errorf("%w: issuer %s", ErrTokenMalformed, i.URL), "this issuer's tokens don't count here: log in with a browser", nil)
	case !slices.Contains(verified.Audience, audience):
		return nil, refusal.New(fmt.Errorf("%w: issuer %s", ErrTokenMalformed, i.URL),
			fmt.Sprintf("wrong token audience: this registry expects %q", audience), nil)
	}
	return verified, nil
}

// read returns what a token says.
func (i *issuer) read(token *oidc.IDToken) (external, error) {
	claims := make(map[string]any)
	if err := token.Claims(&claims); err != nil {
		return external{}, fmt.Errorf("read claims: %w", err)
	}
	who, err := i.identify(claims)
	if err != nil {
		return external{}, err
	}
	who.setLife(claims, token.IssuedAt, token.Expiry, i.loginLife)
	return who, nil
}

// setLife notes a token's id and times. loginLife is its shortest life.
func (e *external) setLife(claims map[string]any, issued, expires time.Time, loginLife time.Duration) {
	e.issued, e.until = issued, expires
	e.tokenID, _ = claims["jti"].(string)
	e.from = claimTime(claims, "nbf")
	if login := issued.Add(loginLife); login.After(expires) {
		e.until = login
	}
}
