package certificate

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// writeSigned writes a certificate signed by the authority into the files.
func (f *certificateFiles) writeSigned(authority *testAuthority, template *x509.Certificate) {
	f.t.Helper()
	certificate := authority.client(template)
	f.replace(f.key, []byte(certtest.KeyPEM(&certificate)))
	f.replace(f.cert, []byte(certtest.PEM(&certificate)))
}

// TestCertificateThatNoClientAccepts: a node starts with one and warns, but does not replace a good one by it.
func TestCertificateThatNoClientAccepts(t *testing.T) {
	authority := newTestAuthority()
	name, hosts := pkix.Name{CommonName: "registry.example"}, []string{"registry.example"}
	good := func() *x509.Certificate { return &x509.Certificate{Subject: name, DNSNames: hosts} }
	for want, template := range map[string]*x509.Certificate{
		"names no host in subjectAltName":     {Subject: name},
		"a CA certificate that names no host": {Subject: name, IsCA: true, BasicConstraintsValid: true},
		"without serverAuth":                  {Subject: name, DNSNames: hosts, ExtKeyUsage: forClients},
	} {
		files := newCertificateFiles(t)
		files.writeSigned(authority, template)
		var log filetest.Log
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
