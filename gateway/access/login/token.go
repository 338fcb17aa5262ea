package login

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
	"uuid"

	"github.com/golang-jwt/jwt/v5"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/proto"
)

// A token is a JSON Web Token that any node can issue and verify, signed by Ed25519 with one of the cluster's keys. An
// access token limits what its bearer may do; the account's rights are looked up at each request. A refresh token only
// gets access tokens. The two differ in type, audience and content, so that neither can be used as the other.

// TokenKind is the purpose of a token.
type TokenKind struct {
	// header is the token's "typ" (for access tokens, RFC 9068).
	header string
	// audience is appended to the service's name.
	audience string
}

// Kinds of tokens.
var (
	AccessToken  = TokenKind{header: "at+jwt"}
	RefreshToken = TokenKind{header: "rt+jwt", audience: "/refresh"}
)

const (
	// tokenIssuer is the issuer of all our tokens.
	tokenIssuer = "atoll"
	// tokenSkew is how far the clocks of two nodes may differ.
	tokenSkew = time.Minute
	// MaxTokenBytes is the longest accepted token. With the most scopes and groups, all with the longest names, it has
	// 56 KB.
	MaxTokenBytes = 64 << 10
	// maxVerifiedTokens is how many verified tokens are remembered, if not longer than maxVerifiedBytes. Most have less
	// than 1 KB, which makes about 30 MB.
	maxVerifiedTokens = 1 << 14
	maxVerifiedBytes  = 4 << 10
	// maxKnownKeys has room for the keys in use and the previous one.
	maxKnownKeys = 16
)

// Reasons for refusing a token.
var (
	ErrTokenMalformed = errors.New("token is not valid")
	ErrTokenExpired   = errors.New("token has expired")
	// ErrTokenRevoked: its credentials, or the account, have changed since.
	ErrTokenRevoked = errors.New("token was revoked")
	// ErrTokenKey: it may be validly signed with a key that this node does not know.
	ErrTokenKey = errors.New("token's key is unknown")
	// ErrNoTokenKey: the cluster has none, as in its first seconds.
	ErrNoTokenKey = errors.New("no token signing key yet")
)

// Access is an entry of a token's access claim, as in distribution's token specification.
type Access struct {
	Type    string   `json:"type"`
	Name    string   `json:"name"`
	Actions []string `json:"actions"`
}

// Claims is the content of a token.
type Claims struct {
	jwt.RegisteredClaims
	// Access limits what the bearer may do.
	Access []Access `json:"access,omitempty"`
	// Method is how the subject logged in.
	Method Method `json:"amr"`
	// Generation is the account's at login; for a password file, it is derived from the hash.
	Generation uint64 `json:"gen,omitempty"`
	// Secret is the id of the secret that a robot logged in with, or the basis of a workload's login.
	Secret string `json:"sec,omitempty"`
	// Groups are those of a subject without an account, and Remark is that of its Identity.
	Groups []string `json:"groups,omitempty"`
	Remark string   `json:"remark,omitempty"`
	// Login is the id of the record that has both instead.
	Login string `json:"login,omitempty"`
	// Policy is set if Groups has only those that matter to one revision of the policy.
	Policy *uint64 `json:"policy,omitempty"`
	// Browser is a login that has begun, in the token of a cookie that says nothing else.
	Browser *BrowserLogin `json:"browser,omitempty"`
}

// LacksGroupsFor reports whether the token leaves out groups that this revision of the policy may name. c may be nil.
func (c *Claims) LacksGroupsFor(revision uint64) bool {
	return c != nil && c.Policy != nil && *c.Policy != revision
}

// Tokens issues and verifies tokens.
type Tokens struct {
	keys    func() []*proto.TokenKey
	service string
	now     func() time.Time
	// verified remembers tokens with a valid signature and content.
	verified *lru.Cache[[sha256.Size]byte, verifiedToken]
	// private caches keys by their seeds.
	private *lru.Cache[string, ed25519.PrivateKey]
}

type verifiedToken struct {
	claims *Claims // shared: read-only
	key    uint32
}

// NewTokens returns tokens for a service, signed with the first key.
func NewTokens(keys func() []*proto.TokenKey, service string, now func() time.Time) *Tokens {
	verified := bounded.Cache[[sha256.Size]byte, verifiedToken](maxVerifiedTokens)
	private := bounded.Cache[string, ed25519.PrivateKey](maxKnownKeys)
	return &Tokens{keys: keys, service: service, now: now, verified: verified, private: private}
}

// Issue completes the claims and signs them. It fails with ErrNoTokenKey.
func (t *Tokens) Issue(kind TokenKind, claims Claims, life time.Duration) (token string, issued Claims, err error) {
	keys := t.keys()
	if len(keys) == 0 {
		return "", claims, ErrNoTokenKey
	}
	private, err := t.privateKey(keys[0])
	if err != nil {
		return "", claims, err
	}
	now := t.now()
	claims.RegisteredClaims = jwt.RegisteredClaims{
		Issuer: tokenIssuer, Audience: jwt.ClaimStrings{t.service + kind.audience}, Subject: claims.Subject, ID: uuid.New().String(),
		IssuedAt: jwt.NewNumericDate(now), NotBefore: jwt.NewNumericDate(now.Add(-tokenSkew)), ExpiresAt: jwt.NewNumericDate(now.Add(life)),
	}
	unsigned := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims)
	unsigned.Header["typ"], unsigned.Header["kid"] = kind.header, strconv.FormatUint(uint64(keys[0].GetId()), 10)
	token, err = unsigned.SignedString(private)
	if err != nil {
		return "", claims, fmt.Errorf("sign token: %w", err)
	}
	return token, claims, nil
}

// Verify returns the claims of one of our tokens. It fails with ErrTokenMalformed, ErrTokenKey, or ErrTokenExpired;
// with the last it still returns the claims.
func (t *Tokens) Verify(kind TokenKind, token string) (*Claims, error) {
	keys := t.keys()
	hash := kind.hash(token)
	known, found := t.verified.Get(hash)
	if !found {
		var err error
		if known, err = t.verifySignature(kind, token, keys); err != nil {
			return nil, err
		}
		if len(token) <= maxVerifiedBytes {
			t.verified.Add(hash, known)
		}
	}
	if findTokenKey(keys, known.key) == nil {
		return nil, ErrTokenKey
	}
	now := t.now()
	switch {
	case now.Before(known.claims.NotBefore.Time):
		return nil, fmt.Errorf("%w: it is not valid yet", ErrTokenMalformed)
	case !now.Before(known.claims.ExpiresAt.Time):
		return known.claims, ErrTokenExpired
	}
	return known.claims, nil
}

// known reports whether an access token was verified as ours before.
func (t *Tokens) known(token string) bool { return t.verified.Contains(AccessToken.hash(token)) }

// hash is the key under which a token is remembered.
func (k TokenKind) hash(token string) [sha256.Size]byte {
	return sha256.Sum256([]byte(k.header + " " + token))
}

// verifySignature checks everything about a token except its times.
func (t *Tokens) verifySignature(kind TokenKind, token string, keys []*proto.TokenKey) (v verifiedToken, err error) {
	if len(token) > MaxTokenBytes {
		return v, fmt.Errorf("%w: it is too long", ErrTokenMalformed)
	}
	v.claims = &Claims{}
	// Times are checked on each use.
	parser := jwt.NewParser(jwt.WithValidMethods([]string{jwt.SigningMethodEdDSA.Alg()}), jwt.WithoutClaimsValidation(), jwt.WithStrictDecoding())
	parsed, err := parser.ParseWithClaims(token, v.claims, func(unverified *jwt.Token) (any, error) {
		id, _ := unverified.Header["kid"].(string)
		number, err := strconv.ParseUint(id, 10, 32)
		key := findTokenKey(keys, uint32(number))
		if err != nil || key == nil {
			return nil, ErrTokenKey
		}
		private, err := t.privateKey(key)
		if err != nil {
			return nil, err
		}
		v.key = key.GetId()
		return private.Public(), nil
	})
	switch {
	case errors.Is(err, ErrTokenKey):
		return v, ErrTokenKey
	case err != nil:
		return v, fmt.Errorf("%w: %w", ErrTokenMalformed, err)
	}
	c := v.claims
	typ, _ := parsed.Header["typ"].(string)
	if typ != kind.header || c.Issuer != tokenIssuer || !slices.Equal(c.Audience, jwt.ClaimStrings{t.service + kind.audience}) {
		return v, fmt.Errorf("%w: it is for something else", ErrTokenMalformed)
	}
	if c.Subject == "" || c.ID == "" || c.ExpiresAt == nil || c.NotBefore == nil {
		return v, fmt.Errorf("%w: it is incomplete", ErrTokenMalformed)
	}
	return v, nil
}

// privateKey derives the key from its seed, and caches it.
func (t *Tokens) privateKey(key *proto.TokenKey) (ed25519.PrivateKey, error) {
	seed := string(key.GetSeed())
	if private, found := t.private.Get(seed); found {
		return private, nil
	}
	if len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("token key %d has a seed of %d bytes", key.GetId(), len(seed))
	}
	private := ed25519.NewKeyFromSeed(key.GetSeed())
	t.private.Add(seed, private)
	return private, nil
}

func findTokenKey(keys []*proto.TokenKey, id uint32) *proto.TokenKey {
	if i := slices.IndexFunc(keys, func(key *proto.TokenKey) bool { return key.GetId() == id }); i >= 0 {
		return keys[i]
	}
	return nil
}

// tokenIssuerOf returns the issuer that an unverified token names; empty if it is no token.
func tokenIssuerOf(token string) string {
	if len(token) > maxIssuerBytes {
		return ""
	}
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(token, &claims); err != nil {
		return ""
	}
	return claims.Issuer
}
