package nodetest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/acmetest"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/settings"
)

// startRelay passes TCP connections on to addresses in turn.
func startRelay(t *testing.T, targets func() []string) (port int) {
	t.Helper()
	listener := nettest.Listen(t)
	var turn atomic.Int64
	nettest.Serve(t, listener, func(client net.Conn) {
		addresses := targets()
		nettest.Relay(client, addresses[int(turn.Add(1))%len(addresses)])
	})
	return listener.Addr().(*net.TCPAddr).Port
}

// TestClusterGetsItsCertificate: an authority that requires external account binding, and reaches any node, signs one
// certificate, which all nodes serve, also after a restart without a quorum, without the authority and without its CA file.
func TestClusterGetsItsCertificate(t *testing.T) {
	needtest.Slow(t, "starts an authority and three nodes")
	var mu sync.Mutex
	var addresses []string
	port := startRelay(t, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return addresses
	})
	const bindingKey = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W"
	authority := acmetest.StartWithBindings(t, port, 3600, map[string]string{"registry": bindingKey})
	binding, sealKeys := filepath.Join(t.TempDir(), "binding"), filepath.Join(t.TempDir(), "seal.key")
	_, sealKey := seal.NewKeyLine()
	mustSucceed(t, errors.Join(os.WriteFile(binding, []byte(bindingKey+"\n"), 0o600), os.WriteFile(sealKeys, []byte(sealKey), 0o600)))
	roots := filepath.Join(t.TempDir(), "authority.pem")
	filetest.Write(t, roots, authority.ServerRootPEM)
	c := Start(t, 3, func(cfg *settings.Config) {
		cfg.Registry.PlainHTTP = false
		cfg.Registry.TLS.ACME = settings.ACMEConfig{Domains: []string{"registry.example"}, Directory: authority.Directory, CA: roots}
		cfg.Registry.TLS.ACME.EABKeyID, cfg.Registry.TLS.ACME.EABKeyFile = "registry", binding
		cfg.SealKeyFile = sealKeys
		mu.Lock()
		defer mu.Unlock()
		addresses = append(addresses, cfg.Registry.Listen)
	})
	shows := func(m *Member) string {
		conn, err := tls.Dial("tcp", m.Config.Registry.Listen, &tls.Config{ServerName: "registry.example", RootCAs: authority.Roots})
		if err != nil {
			return ""
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	wants := func(m *Member, serial string) {
		c.Eventually(FormTimeout, m.Config.Name+" serves the certificate", func() error {
			if shown := shows(m); shown == "" || serial != "" && shown != serial {
				return fmt.Errorf("it serves %q, not %q", shown, serial)
			}
			return nil
		})
	}
	wants(c.Members[0], "")
	first := shows(c.Members[0])
	for _, m := range c.Members {
		wants(m, first)
	}
	for _, m := range c.Members {
		m.Stop()
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err = errors.Join(err, os.Remove(roots)); err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c.Members[1].Config.Registry.TLS.ACME.Directory = "https://" + silent.Addr().String()
	c.Members[1].Start()
	wants(c.Members[1], first)
}
