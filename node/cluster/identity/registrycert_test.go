package identity

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// TestRegistryCertificate: the certificate is of the authority and for all hosts, stays
// as long as it will do, and the authority stays in any case.
func TestRegistryCertificate(t *testing.T) {
	dir := t.TempDir()
	verify := func(hosts ...string) (authority, serial string) {
		t.Helper()
		files, err := MakeRegistryCertificate(dir, hosts)
		if err != nil {
			t.Fatal(err)
		}
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			t.Fatal(err)
		}
		content := filetest.ReadBytes(t, files.CA)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(content)
		for _, host := range hosts {
			if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host}); err != nil {
				t.Errorf("%s: %v", host, err)
			}
		}
		if bytes.Equal(pair.Leaf.RawSubject, pair.Leaf.RawIssuer) || len(pair.Leaf.AuthorityKeyId) == 0 {
			t.Error("OpenSSL will take it for one that has signed itself")
		}
		if info, err := os.Stat(files.Key); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the key's mode: %v, %v", info, err)
		}
		return string(content), pair.Leaf.SerialNumber.String()
	}
	authority, first := verify("127.0.0.1", "localhost")
	if same, again := verify("localhost"); again != first || same != authority {
		t.Error("it was made anew without need")
	}
	if same, other := verify("127.0.0.1", "registry.example", "::1"); other == first || same != authority {
		t.Error("for another host: the same certificate, or another authority")
	}
	filetest.Write(t, dir+"/"+registryCertFile, "broken")
	verify("127.0.0.1")

	key := filepath.Join(dir, registryKeyFile)
	os.Remove(key)
	verify("127.0.0.1")

	// A crash can leave a new key beside the old certificate.
	os.Remove(key)
	if _, err := ensureKey(key); err != nil {
		t.Fatal(err)
	}
	_, last := verify("127.0.0.1")

	os.Remove(filepath.Join(dir, authorityKeyFile))
	if _, err := MakeRegistryCertificate(dir, []string{"other.example"}); err == nil {
		t.Error("a certificate was made without the CA's key")
	}
	if _, kept := verify("127.0.0.1"); kept != last {
		t.Error("a failure has changed the certificate")
	}
}

func TestDeletedNodeKeyHasARemedy(t *testing.T) {
	cfg := CertificatesConfig{Dir: t.TempDir(), Nodes: []string{"n1"}}
	made, err := MakeCertificates(cfg)
	if err != nil {
		t.Fatal(err)
	}
	os.Remove(made[0].Key)
	if _, err := MakeCertificates(cfg); err == nil || !strings.Contains(err.Error(), "delete "+made[0].Cert) {
		t.Errorf("without the key: %v", err)
	}
	os.Remove(made[0].Cert)
	if _, err := MakeCertificates(cfg); err != nil {
		t.Error(err)
	}
}
