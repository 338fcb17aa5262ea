package nodetest

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

func TestClusterIssuesItsCertificate(t *testing.T) {
	needtest.Slow(t, "restarts three nodes")
	c := Start(t, 3, func(cfg *settings.Config) {
		cfg.Registry.PlainHTTP = false
		cfg.Registry.TLS.Issue = []string{"registry.example"}
		cfg.Registry.URL = "https://" + cfg.Name + ".rack.example"
		cfg.Registry.Unchecked = true // These names are not to be looked up.
	})
	first, last := c.Members[0], c.Members[2]
	var roots *x509.CertPool
	trust := func(op api.Op[api.None, cluster.RegistryCA]) {
		c.Eventually(FormTimeout, "the CA is shown", func() error {
			ca, err := op.Call(t.Context(), remote.Sender(first.Config.Data[0]), api.None{})
			roots = x509.NewCertPool()
			roots.AppendCertsFromPEM([]byte(ca.Certificate))
			return err
		})
	}
	serves := func(m *Member, name string) {
		c.Eventually(FormTimeout, m.Config.Name+" serves "+name, func() error {
			conn, err := tls.Dial("tcp", m.Config.Registry.Listen, &tls.Config{ServerName: name, RootCAs: roots})
			if err == nil {
				conn.Close()
			}
			return err
		})
	}
	trust(cluster.GetRegistryCA)
	for _, m := range c.Members {
		serves(m, "registry.example")
		serves(m, m.Config.Name+".rack.example")
	}

	last.Stop()
	last.Config.Registry.URL = "https://far.away.example"
	last.Start()
	serves(last, "registry.example")
	c.Eventually(FormTimeout, "the status names the host outside the CA", func() error {
		status, err := first.Status()
		if err == nil && !strings.Contains(fmt.Sprint(status.Problems), "far.away.example is outside the registry's CA") {
			return fmt.Errorf("its problems are %q", status.Problems)
		}
		return err
	})
	trust(cluster.ReplaceRegistryCA)
	serves(last, "far.away.example")

	for _, m := range c.Members {
		m.Stop()
	}
	last.Start()
	serves(last, "registry.example")
}
