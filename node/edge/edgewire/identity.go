package edgewire

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// identity is an edge's credentials, ready for use.
type identity struct {
	Credentials
	certificate tls.Certificate
	authority   *x509.CertPool
	// keys has the group's key, and then its retired ones.
	keys []ed25519.PublicKey
}

func (c Credentials) parse() (*identity, error) {
	authority, rootErr := x509.ParseCertificate(c.Authority)
	leaf, err := x509.ParseCertificate(c.Certificate)
	if err = errors.Join(rootErr, err); err != nil {
		return nil, fmt.Errorf("read the edge's certificate: %w", err)
	}
	current, _ := authority.PublicKey.(ed25519.PublicKey) // Another kind has no length.
	keys := append([]ed25519.PublicKey{current}, c.Retired...)
	if slices.ContainsFunc(keys, func(key ed25519.PublicKey) bool { return len(key) != ed25519.PublicKeySize }) {
		return nil, errors.New("read the edge's credentials: a key of its group is no Ed25519 key")
	}
	pool := x509.NewCertPool()
	pool.AddCert(authority)
	return &identity{c, tls.Certificate{Certificate: [][]byte{leaf.Raw}, Leaf: leaf}, pool, keys}, nil
}

// Check returns why the credentials can't be used, if so.
func (c Credentials) Check() error {
	_, err := c.parse()
	return err
}

// Continue reports whether the credentials are of the same group as earlier ones, whose key was not revoked.
func (c Credentials) Continue(earlier Credentials) bool {
	current, currentErr := c.parse()
	old, err := earlier.parse()
	if err != nil || currentErr != nil {
		return false
	}
	return slices.ContainsFunc(current.keys, func(key ed25519.PublicKey) bool { return key.Equal(old.keys[0]) })
}

// Use sets or replaces the credentials. Until then, the client can only enrol.
func (c *Client) Use(key ed25519.PrivateKey, credentials Credentials) error {
	own, err := credentials.parse()
	if err != nil {
		return err
	}
	own.certificate.PrivateKey = key
	c.identity.Store(own)
	return nil
}

// Self returns who this edge is.
func (c *Client) Self() Edge { return c.identity.Load().Edge }

// Issued returns about when its credentials were made.
func (c *Client) Issued() time.Time { return c.identity.Load().certificate.Leaf.NotBefore }

// Verify reads what the group's key has signed into claims, which is a pointer, unless it has expired.
func (c *Client) Verify(purpose, signed string, claims any) error {
	return verify(c.identity.Load().keys[0], purpose, signed, claims, clockSkew)
}

// ReadGrant verifies a grant. It is from a retired key if the edge has renewed its credentials since it asked.
func (c *Client) ReadGrant(signed string) (Grant, error) {
	var set jwt.VerificationKeySet
	for _, key := range c.identity.Load().keys {
		set.Keys = append(set.Keys, key)
	}
	grant := Grant{Signed: signed}
	err := verify(set, PurposeGrant, signed, &grant, clockSkew)
	return grant, err
}

// PeerTLS returns the configuration for both ends of a connection between edges of one group. It follows renewals and new keys.
func (c *Client) PeerTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: peerName,
		// The roots of a configuration can't change, so verifyPeer takes the place of the usual verification.
		InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert, VerifyConnection: c.verifyPeer,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &c.identity.Load().certificate, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &c.identity.Load().certificate, nil
		},
	}
}

func (c *Client) verifyPeer(state tls.ConnectionState) error {
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{DNSName: peerName, Roots: c.identity.Load().authority})
	return err
}

// PeerID returns the ID of the edge at the other end of a connection with PeerTLS; empty if there is none.
func PeerID(state *tls.ConnectionState) string {
	if state == nil || !state.HandshakeComplete || len(state.PeerCertificates) == 0 {
		return ""
	}
	return state.PeerCertificates[0].Subject.CommonName
}
