package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	// RegistryName is the name that clients expect in the certificate, whichever address they connect to. Nobody looks it up.
	RegistryName = "registry.jepsen.test"
	// Forever is a validity that no jump of a clock leaves.
	Forever = 100 * 365 * 24 * time.Hour
)

// authority signs the certificates that clients see, which all have its key.
type authority struct {
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate
}

func newAuthority() (*authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "jepsen"}, NotAfter: time.Now().Add(Forever), IsCA: true, BasicConstraintsValid: true}
	encoded, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(encoded)
	return &authority{key, certificate}, err
}

// clientTLS returns nil without an authority.
func (a *authority) clientTLS() *tls.Config {
	if a == nil {
		return nil
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(a.certificate)
	return &tls.Config{RootCAs: trusted, ServerName: RegistryName}
}

// NewClient returns a client that trusts the cluster.
func (c *Cluster) NewClient() *registry.Client {
	client := registry.New(c.cfg.Client.DialContext)
	client.HTTP.Transport.(*http.Transport).TLSClientConfig = c.authority.clientTLS()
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
	a := n.cluster.authority
	template := &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().Add(-Forever), NotAfter: time.Now().Add(left)}
	certificate, signErr := x509.CreateCertificate(rand.Reader, template, a.certificate, a.key.Public(), a.key)
	key, keyErr := x509.MarshalPKCS8PrivateKey(a.key)
	if err := errors.Join(signErr, keyErr); err != nil {
		return err
	}
	content := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	content = append(content, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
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
