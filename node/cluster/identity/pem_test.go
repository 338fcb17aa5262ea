package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestAuthorityPEMSignsNodes(t *testing.T) {
	cert, key, err := NewAuthorityPEM()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	certErr := os.WriteFile(filepath.Join(dir, authorityCertFile), cert, 0o600)
	keyErr := os.WriteFile(filepath.Join(dir, authorityKeyFile), key, 0o600)
	if err := errors.Join(certErr, keyErr); err != nil {
		t.Fatal(err)
	}
	if _, err := MakeCertificates(CertificatesConfig{Dir: dir, Nodes: []string{"atoll-0"}}); err != nil {
		t.Error(err)
	}
}

func TestRegistryPEM(t *testing.T) {
	ca, cert, key, err := NewRegistryPEM([]string{"atoll.registry.svc", "*.example.com", "10.96.0.50"})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	const day = 24 * time.Hour
	for _, host := range []string{"atoll.registry.svc", "atoll-0.example.com", "10.96.0.50"} {
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, CurrentTime: time.Now().Add(824 * day)}); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
	if lifetime := pair.Leaf.NotAfter.Sub(pair.Leaf.NotBefore); lifetime >= 825*day {
		t.Errorf("macOS refuses a certificate for %s", lifetime)
	}
}
