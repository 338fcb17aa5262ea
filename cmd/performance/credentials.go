package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"
)

const (
	// userName is the account with which clients log in to atoll.
	userName = "bench"
	// certificateLife is long enough that no server warns of its end.
	certificateLife = 90 * 24 * time.Hour
)

// credentials are the self-signed certificate that all servers show their clients, and the clients' password.
type credentials struct {
	certFile, keyFile string
	certPEM           []byte
	password          string
}

// newCredentials writes the certificate and its key into a folder.
func newCredentials(folder string) (c credentials, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return c, fmt.Errorf("make the servers' key: %w", err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: domain}, DNSNames: []string{"*." + domain}, IPAddresses: []net.IP{net.ParseIP(loopback)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(certificateLife),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for i := range fleetNodes { // Edges have nobody to resolve the names.
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(fmt.Sprint(subnet, i+1)))
	}
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		return c, fmt.Errorf("make the servers' certificate: %w", err)
	}
	c = credentials{
		certFile: filepath.Join(folder, "registry.crt"), keyFile: filepath.Join(folder, "registry.key"),
		certPEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}), password: rand.Text(),
	}
	return c, errors.Join(
		os.WriteFile(c.certFile, c.certPEM, 0o600),
		os.WriteFile(c.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600),
	)
}
