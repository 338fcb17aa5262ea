package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	// RegistryName is the name that clients expect in the certificate, whichever address they connect to. Nobody looks it up.
	RegistryName = "registry.jepsen.test"
	// Forever is a validity that no jump of a clock leaves.
	Forever = 100 * 365 * 24 * time.Hour
)

// newAuthority returns the CA that signs the certificates that clients see.
func newAuthority() *tls.Certificate {
	return certtest.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "jepsen"}, NotAfter: time.Now().Add(Forever), IsCA: true,
		BasicConstraintsValid: true,
	}, nil)
}

// clientTLS returns nil for a cluster without TLS.
func (c *Cluster) clientTLS() *tls.Config {
	if c.authority == nil {
		return nil
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(c.authority.Leaf)
	return &tls.Config{RootCAs: trusted, ServerName: RegistryName}
}

// NewClient returns a client that trusts the cluster.
func (c *Cluster) NewClient() *registry.Client {
	client := registry.New(c.cfg.Client.DialContext)
	client.HTTP.Transport.(*http.Transport).TLSClientConfig = c.clientTLS()
	return client
}

// HasTLS returns Config.TLS.
func (c *Cluster) HasTLS() bool { return c.cfg.TLS }

func (n *Node) certificateFile() string {
	return filepath.Join(n.cluster.certificates(), n.Name, "registry.pem")
}

// tlsFlags say what the registry port speaks.
func (n *Node) tlsFlags() []string {
	if !n.cluster.cfg.TLS {
		return []string{"--registry-plain-http"}
	}
	file := n.certificateFile()
	return []string{"--registry-tls-cert=" + file, "--registry-tls-key=" + file, "--registry-public-url=" + n.cluster.URLAt(RegistryName)}
}

// Certify gives the node a certificate for a name, which ends after some time. A node that runs must be ready, and reads it at once.
func (n *Node) Certify(name string, left time.Duration) error {
	template := &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().Add(-Forever), NotAfter: time.Now().Add(left)}
	certificate := certtest.Issue(template, n.cluster.authority)
	content := []byte(certtest.PEM(certificate) + certtest.KeyPEM(certificate))
	if err := os.WriteFile(n.certificateFile(), content, 0o600); err != nil || n.Pid() == 0 {
		return err
	}
	return n.signal(syscall.SIGHUP)
}

// Connect returns why a new client gets no answer from the node.
func (n *Node) Connect(ctx context.Context) error {
	_, err := get(ctx, n.cluster.probe, n.URL()+"/v2/")
	return err
}
