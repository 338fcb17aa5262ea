package main

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/atollregistry/atoll/consensus/util/certtest"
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
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: domain}, DNSNames: []string{"*." + domain}, IPAddresses: []net.IP{net.ParseIP(loopback)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(certificateLife),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for i := range fleetNodes { // Edges have nobody to resolve the names.
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(fmt.Sprint(subnet, i+1)))
	}
	certificate := certtest.Issue(template, nil)
	c = credentials{
		certFile: filepath.Join(folder, "registry.crt"), keyFile: filepath.Join(folder, "registry.key"),
		certPEM: []byte(certtest.PEM(certificate)), password: rand.Text(),
	}
	return c, errors.Join(
		os.WriteFile(c.certFile, c.certPEM, 0o600),
		os.WriteFile(c.keyFile, []byte(certtest.KeyPEM(certificate)), 0o600),
	)
}
