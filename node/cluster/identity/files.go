package identity

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	atoll "github.com/atollregistry/atoll/proto"
)

// Files are the files with a node's certificate, provided by an operator.
type Files struct{ CA, Cert, Key string }

// LoadFiles reads the files and checks that they belong together and to this node.
func LoadFiles(files Files, name string) (*TLS, error) {
	authorityPEM, err := ReadPEM(files.CA)
	if err != nil {
		return nil, fmt.Errorf("cluster.ca: %w", err)
	}
	authorities, err := parseCertificates(authorityPEM)
	if err != nil {
		return nil, fmt.Errorf("cluster.ca: %s: %w", files.CA, err)
	}
	cert, certErr := outside.Read(files.Cert, textfile.Read)
	key, keyErr := outside.Read(files.Key, textfile.Read)
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, fmt.Errorf("cluster.cert and cluster.key: %w", err)
	}
	certificate, err := textfile.KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("use cluster.cert %s with cluster.key %s: %w", files.Cert, files.Key, err)
	}
	own, err := CertifiedNode(certificate.Leaf)
	if err != nil {
		return nil, fmt.Errorf("cluster.cert: %s: %w", files.Cert, err)
	}
	if own.Name != name {
		return nil, fmt.Errorf("cluster.cert: %s is for node %q, not %q", files.Cert, own.Name, name)
	}
	t := &TLS{clusterName: own.Cluster}
	t.certificate.Store(&certificate)
	t.trust.Store(newTrust(0, authorities))
	if _, err := t.verify([]*x509.Certificate{certificate.Leaf}); err != nil {
		return nil, fmt.Errorf("cluster.cert: %s: %w", files.Cert, err)
	}
	return t, nil
}

// ReadPEM reads a file with certificates.
func ReadPEM(file string) ([]byte, error) {
	content, err := outside.Read(file, textfile.Read)
	if err != nil {
		return nil, err
	}
	blocks, err := textfile.PEM(content)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return blocks, nil
}

// fromFiles are credentials that an operator provides and renews. The cluster does not know their authority.
type fromFiles struct {
	side  *TLS
	files Files
	name  string
}

// OpenFiles returns the credentials of a node from files.
func OpenFiles(files Files, name string) (Credentials, error) {
	side, err := LoadFiles(files, name)
	if err != nil {
		return nil, err
	}
	return &fromFiles{side: side, files: files, name: name}, nil
}

// Reload reads the certificate and authorities from the files again. Open connections stay.
func (f *fromFiles) Reload() (read bool, err error) {
	next, err := LoadFiles(f.files, f.name)
	if err != nil {
		return true, err
	}
	if next.clusterName != f.side.clusterName {
		return true, fmt.Errorf("cluster.cert: %s is for cluster %q, not %q", f.files.Cert, next.clusterName, f.side.clusterName)
	}
	f.side.trust.Store(next.trust.Load())
	f.side.certificate.Store(next.certificate.Load())
	return true, nil
}

func (f *fromFiles) TLS() *TLS                             { return f.side }
func (f *fromFiles) ByToken() bool                         { return false }
func (f *fromFiles) Trusts(AuthorityHash) bool             { return true }
func (f *fromFiles) Adopt(*atoll.ClusterAuthority) error   { return nil }
func (f *fromFiles) ForgetPendingAuthority() error         { return nil }
func (f *fromFiles) Renew(context.Context, *Renewal) error { return nil }
func (f *fromFiles) Describe(*atoll.HeartbeatResponse)     {}

func (f *fromFiles) PendingAuthority() (*atoll.AuthorityCertificate, error) { return nil, nil }

func (f *fromFiles) RenewExpired(*atoll.Node, *atoll.ClusterAuthority, time.Duration, zerolog.Logger) error {
	return nil
}
