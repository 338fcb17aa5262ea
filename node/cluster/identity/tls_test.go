package identity

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A new certificate for the other nodes counts without a restart, and files that can't be
// used change nothing.
func TestClusterTLSIsReloaded(t *testing.T) {
	dir := t.TempDir()
	issue := func() (Files, string) {
		t.Helper()
		made, err := MakeCertificates(CertificatesConfig{Dir: dir, Nodes: []string{"n1"}})
		if err != nil {
			t.Fatal(err)
		}
		return Files{CA: made[0].CA, Cert: made[0].Cert, Key: made[0].Key}, made[0].Cert
	}
	files, cert := issue()
	credentials, err := OpenFiles(files, "n1")
	if err != nil {
		t.Fatal(err)
	}
	identity := credentials.TLS()
	old := identity.certificate.Load().Leaf.SerialNumber
	if err := os.Remove(cert); err != nil {
		t.Fatal(err)
	}
	if _, err := credentials.Reload(); err == nil || identity.certificate.Load().Leaf.SerialNumber != old {
		t.Errorf("without a file: %v", err)
	}
	issue()
	if _, err := credentials.Reload(); err != nil || identity.certificate.Load().Leaf.SerialNumber.Cmp(old) == 0 {
		t.Errorf("the old certificate stays: %v", err)
	}
}

// A cluster makes all its certificates itself, or none.
func TestCertificatesFromFilesAndOwnDontMix(t *testing.T) {
	m := startMember(t)
	dir := t.TempDir()
	// Even one by the very authority, without the node's id.
	authority := m.store.LocalAuthority().GetCertificates()[0]
	key, err := parseKeyDER(authority.GetKey())
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := keyPEM(key)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		os.WriteFile(filepath.Join(dir, authorityCertFile), certificatePEM(authority.GetDer()), 0o600),
		os.WriteFile(filepath.Join(dir, authorityKeyFile), encoded, 0o600),
	); err != nil {
		t.Fatal(err)
	}
	fromFile := identityOf(t, makeCertificates(t, dir, "n2")[0])
	if serverErr, _ := handshake(t, m.keys.TLS(), fromFile); serverErr == nil || !strings.Contains(serverErr.Error(), "issues its certificates itself") {
		t.Errorf("a certificate without an id: %v", serverErr)
	}
}
