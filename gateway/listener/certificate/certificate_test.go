package certificate

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// certificateFiles are a certificate's files, which a test may replace.
type certificateFiles struct {
	t         *testing.T
	cert, key string
}

func newCertificateFiles(t *testing.T) *certificateFiles {
	t.Helper()
	dir := t.TempDir()
	return &certificateFiles{t, filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")}
}

// write puts a new certificate of 127.0.0.1 into the files.
func (f *certificateFiles) write(serial int64, until time.Time) {
	f.t.Helper()
	cert, key := f.make(serial, until)
	f.replace(f.key, key)
	f.replace(f.cert, cert)
}

func (f *certificateFiles) make(serial int64, until time.Time) (cert, key []byte) {
	certificate := certtest.Issue(&x509.Certificate{
		SerialNumber: big.NewInt(serial), NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: until,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}, nil)
	return []byte(certtest.PEM(certificate)), []byte(certtest.KeyPEM(certificate))
}

func (f *certificateFiles) replace(name string, content []byte) {
	f.t.Helper()
	filetest.Write(f.t, name+".new", content)
	if err := os.Rename(name+".new", name); err != nil {
		f.t.Fatal(err)
	}
}

// serve serves TLS as a node does. With an authority, clients may present certificates.
func serve(t *testing.T, handler http.HandlerFunc, certificates Certificates, authority *ClientAuthority) string {
	t.Helper()
	listener := nettest.Listen(t)
	server := &http.Server{Handler: handler, TLSConfig: TLSConfig(certificates, authority)}
	ended := make(chan error, 1)
	go func() { ended <- server.ServeTLS(listener, "", "") }()
	t.Cleanup(func() {
		_ = server.Close()
		if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	return listener.Addr().String()
}

func openCertificate(t *testing.T, files *certificateFiles, log io.Writer) *Certificate {
	t.Helper()
	certificate, err := OpenCertificate(files.cert, files.key, zerolog.New(log))
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

// well answers that all is well.
func well(http.ResponseWriter, *http.Request) {}

// handshake connects as a client with these protocols.
func handshake(address string, config *tls.Config) (tls.ConnectionState, error) {
	config.InsecureSkipVerify = true // only the choice of the certificate is tested
	dialer := tls.Dialer{Config: config}
	ctx, cancel := context.WithTimeout(context.Background(), gatewaytest.Patience)
	defer cancel()
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return tls.ConnectionState{}, err
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState(), nil
}

func TestTLSProtocols(t *testing.T) {
	files := newCertificateFiles(t)
	files.write(1, time.Now().Add(time.Hour))
	address := serve(t, well, openCertificate(t, files, io.Discard), nil)
	for offered, want := range map[string]string{"h2,http/1.1": "http/1.1", "http/1.1,h2": "http/1.1", "h2": "h2", "http/1.1": "http/1.1", "": ""} {
		config := &tls.Config{}
		if offered != "" {
			config.NextProtos = strings.Split(offered, ",")
		}
		state, err := handshake(address, config)
		if err != nil || state.NegotiatedProtocol != want {
			t.Errorf("offered %q: got %q, %v; want %q", offered, state.NegotiatedProtocol, err, want)
		}
	}
	for version, allowed := range map[uint16]bool{tls.VersionTLS10: false, tls.VersionTLS11: false, tls.VersionTLS12: true, tls.VersionTLS13: true} {
		_, err := handshake(address, &tls.Config{MinVersion: version, MaxVersion: version})
		if (err == nil) != allowed {
			t.Errorf("%s: %v", tls.VersionName(version), err)
		}
	}
}

// TestCertificateIsReplaced: new connections get a new certificate at once, open ones continue, and unusable files are
// ignored.
func TestCertificateIsReplaced(t *testing.T) {
	files := newCertificateFiles(t)
	files.write(1, time.Now().Add(time.Hour))
	var log filetest.Log
	certificate := openCertificate(t, files, &log)
	address := serve(t, well, certificate, nil)
	serves := func(serial int64) bool {
		state, err := handshake(address, &tls.Config{})
		return err == nil && state.PeerCertificates[0].SerialNumber.Int64() == serial
	}
	if !serves(1) {
		t.Fatal("the first certificate is not served")
	}
	old, err := (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	_ = old.SetDeadline(time.Now().Add(gatewaytest.Patience))

	files.write(2, time.Now().Add(2*time.Hour))
	certificate.Reload()
	if !serves(2) {
		t.Error("the second certificate is not served")
	}
	if _, err := io.WriteString(old, "GET /v2/ HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(old), nil)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Errorf("the open connection: %v, %v", response, err)
	}

	// refusals counts the log lines about unusable files.
	refusals := func() int { return strings.Count(log.String(), "keeping the old one") }
	cert, key := files.make(3, time.Now().Add(time.Hour))
	for i, spoil := range []func(){
		func() { files.replace(files.cert, []byte("not a certificate")) },
		func() { files.replace(files.cert, cert) }, // the key is still the second one's
		func() { files.replace(files.cert, make([]byte, textfile.MaxBytes+1)) },
		func() { _ = os.Remove(files.cert) },
		func() { files.write(4, time.Now().Add(-time.Hour)) },
	} {
		before := refusals()
		spoil()
		certificate.Reload()
		if refusals() != before+1 {
			t.Errorf("%d: nobody is told about bad files", i)
		}
		if !serves(2) {
			t.Errorf("%d: bad files took the good certificate away", i)
		}
	}
	files.replace(files.key, key)
	files.replace(files.cert, cert)
	certificate.Reload()
	if !serves(3) {
		t.Error("the third certificate is not served")
	}
	if strings.Contains(log.String(), "PRIVATE") {
		t.Error("the log has a key")
	}
}

// TestCertificateMustBeUsable: a node does not start with unusable files.
func TestCertificateMustBeUsable(t *testing.T) {
	files := newCertificateFiles(t)
	if _, err := OpenCertificate(files.cert, files.key, zerolog.Nop()); err == nil || !strings.Contains(err.Error(), files.cert) {
		t.Errorf("without files: %v", err)
	}
	files.write(1, time.Now().Add(time.Hour))
	_, other := files.make(2, time.Now().Add(time.Hour))
	files.replace(files.key, other)
	if _, err := OpenCertificate(files.cert, files.key, zerolog.Nop()); err == nil || !strings.Contains(err.Error(), files.key) {
		t.Errorf("with another key: %v", err)
	}
}
