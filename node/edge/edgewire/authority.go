package edgewire

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// What is signed for one purpose is not valid for another.
const (
	PurposePass  = "pass"
	PurposeGrant = "grant"
)

const (
	// clockSkew is how far the clock of an edge may be from those of the nodes.
	clockSkew = 5 * time.Minute
	// peerName is in the certificate of every edge, so that crypto/x509 verifies neighbours as it does any server.
	peerName = "edge.atoll.invalid"
	idBytes  = 16
)

// Authority signs for one group of edges. It has nothing to do with the nodes' CA.
type Authority struct {
	group string
	key   ed25519.PrivateKey
}

// NewAuthority returns the authority with a seed of ed25519.SeedSize bytes.
func NewAuthority(group string, seed []byte) *Authority {
	return &Authority{group, ed25519.NewKeyFromSeed(seed)}
}

// PublicKey returns the key with which edges check what it signs.
func (a *Authority) PublicKey() ed25519.PublicKey { return ed25519.PublicKey(a.key[ed25519.SeedSize:]) }

type envelope struct {
	jwt.RegisteredClaims
	Value any `json:"v"`
}

// Sign returns claims in a form that edges can check, but not make.
func (a *Authority) Sign(purpose string, claims any, until time.Time) (string, error) {
	registered := jwt.RegisteredClaims{Issuer: a.group, Audience: jwt.ClaimStrings{purpose}, ExpiresAt: jwt.NewNumericDate(until)}
	return jwt.NewWithClaims(jwt.SigningMethodEdDSA, envelope{registered, claims}).SignedString(a.key)
}

// Verify reads what Sign has returned into claims, which is a pointer, unless it has expired.
func (a *Authority) Verify(purpose, signed string, claims any) error {
	return verify(a.key.Public(), purpose, signed, claims, 0)
}

func verify(key any, purpose, signed string, claims any, leeway time.Duration) error {
	_, err := jwt.ParseWithClaims(signed, &envelope{Value: claims}, func(*jwt.Token) (any, error) { return key, nil },
		jwt.WithValidMethods([]string{jwt.SigningMethodEdDSA.Alg()}), jwt.WithAudience(purpose), jwt.WithExpirationRequired(), jwt.WithLeeway(leeway))
	if err != nil {
		return fmt.Errorf("the %s is not valid: %w", purpose, err)
	}
	return nil
}

// Peek returns which group's authority claims to have signed something, and until when. It verifies nothing.
func Peek(signed string) (group string, until time.Time) {
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(signed, &claims); err != nil || claims.ExpiresAt == nil {
		return "", time.Time{}
	}
	return claims.Issuer, claims.ExpiresAt.Time
}

// Issue returns credentials for the key of a certificate request. An edge that has an ID must keep its key.
func (a *Authority) Issue(edge Edge, request []byte, until time.Time) (Credentials, error) {
	parsed, err := x509.ParseCertificateRequest(request)
	if err != nil || parsed.PublicKeyAlgorithm != x509.Ed25519 || parsed.CheckSignature() != nil {
		return Credentials{}, errors.New("the certificate request is not signed by an Ed25519 key")
	}
	sum := sha256.Sum256(parsed.RawSubjectPublicKeyInfo)
	id := hex.EncodeToString(sum[:idBytes])
	if edge.ID != "" && edge.ID != id {
		return Credentials{}, errors.New("the certificate request is for another key than the pass")
	}
	edge.ID, edge.Group = id, a.group
	// The authority's certificate follows from its key, and lasts as long as that (RFC 5280, section 4.1.2.5).
	root := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: a.group, Organization: []string{"atoll edges"}},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	leaf := &x509.Certificate{
		Subject: pkix.Name{CommonName: id}, DNSNames: []string{peerName}, NotBefore: time.Now().Add(-clockSkew), NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	authority, rootErr := x509.CreateCertificate(rand.Reader, root, root, a.key.Public(), a.key)
	certificate, leafErr := x509.CreateCertificate(rand.Reader, leaf, root, parsed.PublicKey, a.key)
	pass, err := a.Sign(PurposePass, edge, until)
	return Credentials{Edge: edge, Pass: pass, Certificate: certificate, Authority: authority}, errors.Join(rootErr, leafErr, err)
}

// NewCertificateRequest returns the request for an Enrollment.
func NewCertificateRequest(key ed25519.PrivateKey) ([]byte, error) {
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
}
