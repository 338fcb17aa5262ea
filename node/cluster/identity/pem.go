package identity

import (
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"time"
)

// The Helm chart keeps its certificates in Secrets, so these functions write no files.

// unrenewedLifetime is that of a certificate for clients which nothing renews. With its backdating it has 825 days, the most that macOS
// accepts.
const unrenewedLifetime = 825*24*time.Hour - certificateBackdate - time.Second

// NewAuthorityPEM returns the certificate and the key of a new authority for nodes.
func NewAuthorityPEM() (cert, key []byte, err error) {
	authority, authorityKey, err := newSelfSigned(DefaultClusterName, authorityLifetime)
	if err != nil {
		return nil, nil, fmt.Errorf("make the nodes' CA: %w", err)
	}
	key, err = keyPEM(authorityKey)
	return certificatePEM(authority.Raw), key, err
}

// NewRegistryPEM returns a new authority, and a certificate with its key for clients that use these hosts. The authority's key is
// dropped, so clients that trust it accept no other certificate.
func NewRegistryPEM(hosts []string) (ca, cert, key []byte, err error) {
	authority, authorityKey, err := newSelfSigned("atoll registry authority", unrenewedLifetime)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("make the registry's CA: %w", err)
	}
	serverKey, err := newKey()
	if err != nil {
		return nil, nil, nil, err
	}
	der, err := signServer(hosts, unrenewedLifetime, serverKey, authority, authorityKey)
	if err != nil {
		return nil, nil, nil, fmt.Errorf("make the registry's certificate: %w", err)
	}
	key, err = keyPEM(serverKey)
	return certificatePEM(authority.Raw), certificatePEM(der), key, err
}

func newSelfSigned(name string, lifetime time.Duration) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	key, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	der, err := signAuthority(name, key, time.Now().Add(-certificateBackdate), lifetime)
	if err != nil {
		return nil, nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return cert, key, err
}
