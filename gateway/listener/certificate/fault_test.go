package certificate

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// writeSigned writes a certificate signed by the authority into the files.
func (f *certificateFiles) writeSigned(authority *testAuthority, template *x509.Certificate) {
	f.t.Helper()
	cert, private := authority.sign(template)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		f.t.Fatal(err)
	}
	f.replace(f.key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	f.replace(f.cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}))
}

// TestCertificateThatNoClientAccepts: a node starts with one and warns, but does not replace a good one by it.
func TestCertificateThatNoClientAccepts(t *testing.T) {
	authority := newTestAuthority(t)
	name, hosts := pkix.Name{CommonName: "registry.example"}, []string{"registry.example"}
	good := func() *x509.Certificate { return &x509.Certificate{Subject: name, DNSNames: hosts} }
	for want, template := range map[string]*x509.Certificate{
		"names no host in subjectAltName":     {Subject: name},
		"a CA certificate that names no host": {Subject: name, IsCA: true, BasicConstraintsValid: true},
		"without serverAuth":                  {Subject: name, DNSNames: hosts, ExtKeyUsage: forClients},
	} {
		files := newCertificateFiles(t)
		files.writeSigned(authority, template)
		var log gatewaytest.Buffer
		certificate, err := OpenCertificate(files.cert, files.key, zerolog.New(&log))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(certificate.Fault(), want) || !strings.Contains(log.String(), want) {
			t.Errorf("fault is %q, want %q; the log has %s", certificate.Fault(), want, log.String())
		}
		files.writeSigned(authority, good())
		if certificate.Reload(); certificate.Fault() != "" || certificate.Problem() != "" {
			t.Errorf("%s: a good one does not take its place: %s", want, certificate.Problem())
		}
		files.writeSigned(authority, template)
		if certificate.Reload(); certificate.Fault() != "" || !strings.Contains(certificate.Problem(), want) {
			t.Errorf("%s: it has taken the place of a good one; problem is %q", want, certificate.Problem())
		}
	}
	early := &x509.Certificate{Subject: name, DNSNames: hosts, NotBefore: time.Now().Add(time.Hour)}
	if fault := certificateFault(early, time.Now()); !strings.Contains(fault, "not valid before") {
		t.Errorf("a certificate of tomorrow: %q", fault)
	}
}
