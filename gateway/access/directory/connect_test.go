package directory

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
)

// terminateTLS puts a server with this kind of TLS in front of a directory, and returns the configuration for it.
func terminateTLS(t *testing.T, slapd *slapdtest.Directory, secure *tls.Config) Config {
	t.Helper()
	donor := httptest.NewTLSServer(nil) // Its certificate has an RSA key, which old ciphers need.
	donor.Close()
	secure.Certificates = donor.TLS.Certificates
	listener, err := tls.Listen("tcp", "127.0.0.1:0", secure)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { listener.Close(); running.Wait() })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
		from.Close()
	}
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", slapd.Plain)
			if err != nil {
				t.Error(err)
				client.Close()
				return
			}
			running.Go(func() { pass(server, client) })
			running.Go(func() { pass(client, server) })
		}
	})
	cfg := of(t, slapd, "ldaps://"+listener.Addr().String())
	cfg.Roots = x509.NewCertPool()
	cfg.Roots.AddCert(donor.Certificate())
	return cfg
}

func TestOldTLS(t *testing.T) {
	slapd := slapdtest.Start(t)
	for want, secure := range map[string]*tls.Config{
		"TLS 1.0": {MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10},
		"TLS 1.2 with TLS_RSA_WITH_AES_128_CBC_SHA": {MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA}},
	} {
		cfg := terminateTLS(t, slapd, secure)
		_, err := open(t, cfg).LogIn("ann", "password of ann")
		if !errors.Is(err, ErrSettings) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "set auth.ldap.old-tls") {
			t.Errorf("%s: %v", want, err)
		}
		cfg.OldTLS = true
		if _, err := open(t, cfg).LogIn("ann", "password of ann"); err != nil {
			t.Errorf("%s with the setting: %v", want, err)
		}
		cfg.Roots = x509.NewCertPool()
		if _, err := open(t, cfg).LogIn("ann", "password of ann"); err == nil || !strings.Contains(err.Error(), "auth.ldap.ca") {
			t.Errorf("%s with the setting, and a certificate that is not trusted: %v", want, err)
		}
	}
}

func TestSchemeAndPortDisagree(t *testing.T) {
	slapd := slapdtest.Start(t)
	for _, server := range []string{"ldaps://" + slapd.Plain, "ldap://" + slapd.TLS} {
		if err := open(t, of(t, slapd, server)).Check(); err == nil || !strings.Contains(err.Error(), "auth.ldap.url") {
			t.Errorf("%s: %v", server, err)
		}
	}
}
