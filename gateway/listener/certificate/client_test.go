package certificate

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// testAuthority signs certificates of clients.
type testAuthority struct{ own *tls.Certificate }

func newTestAuthority() *testAuthority {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true}
	return &testAuthority{certtest.Issue(template, nil)}
}

// client returns a client's certificate, without a chain.
func (a *testAuthority) client(template *x509.Certificate) tls.Certificate {
	template.NotBefore = time.Now().Add(-48 * time.Hour)
	certificate := certtest.Issue(template, a.own)
	certificate.Certificate = certificate.Certificate[:1]
	return *certificate
}

func (a *testAuthority) pem() []byte { return []byte(certtest.PEM(a.own)) }

var forClients = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}

// startNaming starts a TLS server that answers with the client's name.
func startNaming(t *testing.T, authority *ClientAuthority) string {
	t.Helper()
	files := newCertificateFiles(t)
	files.write(1, time.Now().Add(time.Hour))
	name := func(w http.ResponseWriter, r *http.Request) {
		if name, ok := ClientName(r); ok {
			w.Header().Set("Name", name)
		}
	}
	return serve(t, name, openCertificate(t, files, io.Discard), authority)
}

// askName returns the name that the server sees; empty for none. It sends a certificate whichever CAs the server names.
func askName(t *testing.T, address string, certificates ...tls.Certificate) (string, error) {
	t.Helper()
	config := &tls.Config{InsecureSkipVerify: true}
	if len(certificates) > 0 {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &certificates[0], nil
		}
	}
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	client := http.Client{Transport: transport, Timeout: gatewaytest.Patience}
	answer, err := requesttest.Read(client.Get("https://" + address + "/"))
	if err != nil {
		return "", err
	}
	return answer.Header.Get("Name"), nil
}

// TestClientCertificateName: a certificate that the CA signed for a client names an account, none is fine, and any
// other ends the handshake.
func TestClientCertificateName(t *testing.T) {
	known, other := newTestAuthority(), newTestAuthority()
	file := filepath.Join(t.TempDir(), "clients.pem")
	filetest.Write(t, file, known.pem())
	authority, err := OpenClientAuthority(file, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	address := startNaming(t, authority)
	if name, err := askName(t, address); name != "" || err != nil {
		t.Errorf("without a certificate: %q, %v", name, err)
	}
	named := func(name string) pkix.Name { return pkix.Name{CommonName: name} }
	for _, test := range []struct {
		name     string
		template x509.Certificate
		want     string
	}{
		{"a common name", x509.Certificate{Subject: named("ci"), DNSNames: []string{"other"}}, "ci"},
		{"an e-mail address", x509.Certificate{EmailAddresses: []string{"ann@example.com"}, DNSNames: []string{"other"}}, "ann@example.com"},
		{"a host name", x509.Certificate{DNSNames: []string{"builder.example"}}, "builder.example"},
		{"two host names", x509.Certificate{DNSNames: []string{"a.example", "b.example"}}, ""},
		{"two e-mail addresses", x509.Certificate{EmailAddresses: []string{"a@example.com", "b@example.com"}, DNSNames: []string{"a"}}, ""},
		{"no name", x509.Certificate{}, ""},
		{"a line break", x509.Certificate{Subject: named("ci\nadmin")}, ""},
		{"a person's name", x509.Certificate{Subject: named("Jürgen Groß")}, "Jürgen Groß"},
		{"a long name", x509.Certificate{Subject: named(strings.Repeat("x", maxCertificateName+1))}, ""},
		{"a node", x509.Certificate{Subject: named("n1"), URIs: []*url.URL{{Scheme: "atoll", Host: "c", Path: "/node/n1"}}}, ""},
	} {
		test.template.ExtKeyUsage = forClients
		if name, err := askName(t, address, known.client(&test.template)); name != test.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", test.name, name, err, test.want)
		}
	}
	for name, certificate := range map[string]tls.Certificate{
		"another authority's": other.client(&x509.Certificate{Subject: named("ci"), ExtKeyUsage: forClients}),
		"a server's":          known.client(&x509.Certificate{Subject: named("ci"), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}),
		"an expired one":      known.client(&x509.Certificate{Subject: named("ci"), ExtKeyUsage: forClients, NotAfter: time.Now().Add(-time.Hour)}),
	} {
		// crypto/tls presents only certificates of a CA that the server names.
		if got, err := askName(t, address, certificate); err == nil {
			t.Errorf("%s: let in as %q", name, got)
		}
	}
}

// TestClientAuthorityIsReplaced: a new CA applies to new connections, also of earlier clients, and an unusable file is
// ignored.
func TestClientAuthorityIsReplaced(t *testing.T) {
	first, second := newTestAuthority(), newTestAuthority()
	files := &certificateFiles{t: t}
	file := filepath.Join(t.TempDir(), "clients.pem")
	files.replace(file, first.pem())
	var log filetest.Log
	authority, err := OpenClientAuthority(file, zerolog.New(&log))
	if err != nil {
		t.Fatal(err)
	}
	address := startNaming(t, authority)
	template := func() *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: "ci"}, ExtKeyUsage: forClients}
	}
	old, young := first.client(template()), second.client(template())
	letsIn := func(certificate tls.Certificate) bool {
		name, err := askName(t, address, certificate)
		return err == nil && name == "ci"
	}
	if !letsIn(old) || letsIn(young) {
		t.Fatal("the first authority does not count")
	}
	notAnAuthority := first.client(template())
	for i, content := range [][]byte{
		nil, []byte("nothing"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("secret")}),
		append(first.pem(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("broken")})...),
		[]byte(certtest.PEM(&notAnAuthority)),
	} {
		before := strings.Count(log.String(), "keeping the old one")
		files.replace(file, content)
		authority.Reload()
		// Different contents with the same fault are logged once.
		if told := strings.Count(log.String(), "keeping the old one") > before; told != (i != 1) {
			t.Errorf("%d: told about a bad file: %t", i, told)
		}
		if !letsIn(old) {
			t.Errorf("%d: a bad file took the authority away", i)
		}
	}
	files.replace(file, second.pem())
	authority.Reload()
	if !letsIn(young) || letsIn(old) {
		t.Error("the second authority does not count alone")
	}
}

// TestClientSessionsAreNotResumed: after a CA was removed, its clients cannot resume sessions.
func TestClientSessionsAreNotResumed(t *testing.T) {
	known := newTestAuthority()
	file := filepath.Join(t.TempDir(), "clients.pem")
	filetest.Write(t, file, known.pem())
	authority, err := OpenClientAuthority(file, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	address := startNaming(t, authority)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		config := &tls.Config{InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(4), MinVersion: version, MaxVersion: version}
		for range 3 {
			conn, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			// In TLS 1.3 tickets arrive with the first read.
			_ = conn.SetDeadline(time.Now().Add(gatewaytest.Patience))
			if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"); err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, conn)
			if conn.(*tls.Conn).ConnectionState().DidResume {
				t.Errorf("%s: resumed", tls.VersionName(version))
			}
			_ = conn.Close()
		}
	}
}

// Without a pool, TLS would verify clients by the system's CAs.
func TestEmptyFilesAreRefused(t *testing.T) {
	files := &certificateFiles{t: t}
	file := filepath.Join(t.TempDir(), "clients.pem")
	files.replace(file, nil)
	if _, err := OpenClientAuthority(file, zerolog.Nop()); err == nil {
		t.Error("an empty CA is accepted")
	}
	if _, err := OpenCertificate(file, file, zerolog.Nop()); err == nil {
		t.Error("an empty certificate is accepted")
	}
}
