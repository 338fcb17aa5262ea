package directory

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
)

// terminateTLS puts a server with this kind of TLS in front of a directory, and returns the configuration for it.
func terminateTLS(t *testing.T, slapd *slapdtest.Directory, secure *tls.Config) Config {
	t.Helper()
	donor := httptest.NewTLSServer(nil) // Its certificate has an RSA key, which old ciphers need.
	donor.Close()
	secure.Certificates = donor.TLS.Certificates
	listener := tls.NewListener(nettest.Listen(t), secure)
	address := nettest.Serve(t, listener, func(client net.Conn) { nettest.Relay(client, slapd.Plain) })
	cfg := of(t, slapd, "ldaps://"+address)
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
