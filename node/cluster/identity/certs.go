package identity

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// Names inside a folder of certificates: the authority at the top, and for each node a folder
// with all that it needs, to copy to its machine. The authority's key stays behind: whoever
// has it can create nodes.
const (
	authorityCertFile = "ca.crt"
	authorityKeyFile  = "ca.key"
	nodeCertFile      = "node.crt"
	nodeKeyFile       = "node.key"
)

// DefaultClusterName is the cluster's name in certificates by default. It is only for people:
// what separates clusters is the authority.
const DefaultClusterName = "atoll"

const (
	// certificateBackdate makes new certificates valid on machines whose clock is a little
	// behind.
	certificateBackdate = time.Hour
	authorityLifetime   = 20 * 365 * 24 * time.Hour
	nodeLifetime        = 10 * 365 * 24 * time.Hour
)

// CertificatesConfig says which certificates a folder should have.
type CertificatesConfig struct {
	// Dir is the folder of certificates. It is created if missing.
	Dir string
	// Cluster is the cluster's name. Default: that of the folder's authority, or
	// DefaultClusterName if there is none yet.
	Cluster string
	// Nodes are the names of the nodes.
	Nodes []string
}

// NodeCertificate describes one node's files in the folder.
type NodeCertificate struct {
	Node string
	// CA, Cert and Key are the files for cluster.ca, cluster.cert and cluster.key.
	CA, Cert, Key string
	// Made says that the certificate is new.
	Made bool
}

// MakeCertificates creates the cluster's certificate authority, and a certificate with its key
// for each node, unless they exist. It checks existing ones: that they belong to this
// authority, cluster and node, and are still valid. It never overwrites a file, so it can be
// repeated, also after a crash.
func MakeCertificates(cfg CertificatesConfig) ([]NodeCertificate, error) {
	if err := checkNames(cfg); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("make folder of certificates: %w", err)
	}
	authority, err := openAuthority(cfg)
	if err != nil {
		return nil, err
	}
	made := make([]NodeCertificate, 0, len(cfg.Nodes))
	for _, name := range cfg.Nodes {
		certificate, err := authority.nodeCertificate(name)
		if err != nil {
			return nil, fmt.Errorf("make certificate of node %s: %w", name, err)
		}
		made = append(made, certificate)
	}
	return made, nil
}

func checkNames(cfg CertificatesConfig) error {
	var faults []error
	if cfg.Dir == "" {
		faults = append(faults, errors.New("no folder given"))
	}
	if cfg.Cluster != "" && !IsNodeName(cfg.Cluster) {
		faults = append(faults, fmt.Errorf("%q is not a cluster name: lower-case letters, digits and dashes, at most 63", cfg.Cluster))
	}
	if len(cfg.Nodes) == 0 {
		faults = append(faults, errors.New("no node named"))
	}
	for i, name := range cfg.Nodes {
		if !IsNodeName(name) {
			faults = append(faults, fmt.Errorf("%q is not a node name: lower-case letters, digits and dashes, at most 63, as in a host name", name))
		}
		if slices.Contains(cfg.Nodes[:i], name) {
			faults = append(faults, fmt.Errorf("node %q is named twice", name))
		}
	}
	return errors.Join(faults...)
}

// certificateAuthority is the authority of one folder.
type certificateAuthority struct {
	dir     string
	cluster string
	cert    *x509.Certificate
	certPEM []byte
}

// openAuthority reads the folder's authority, or creates it. The key is written before the
// certificate, so that after a crash in between it is used again.
func openAuthority(cfg CertificatesConfig) (*certificateAuthority, error) {
	certPath := filepath.Join(cfg.Dir, authorityCertFile)
	certPEM, err := os.ReadFile(certPath)
	if errors.Is(err, fs.ErrNotExist) {
		certPEM, err = makeAuthority(cfg, certPath)
	}
	if err != nil {
		return nil, fmt.Errorf("open certificate authority: %w", err)
	}
	cert, err := parseCertificate(certPEM)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", certPath, err)
	}
	if !cert.IsCA {
		return nil, fmt.Errorf("read %s: it is not a CA certificate", certPath)
	}
	if now := time.Now(); now.After(cert.NotAfter) {
		return nil, fmt.Errorf("read %s: it expired on %s: create a new CA in a new folder", certPath, cert.NotAfter.Format(time.DateOnly))
	}
	name := cert.Subject.CommonName
	if cfg.Cluster != "" && cfg.Cluster != name {
		return nil, fmt.Errorf("read %s: it is the CA of cluster %q, not of %q", certPath, name, cfg.Cluster)
	}
	return &certificateAuthority{dir: cfg.Dir, cluster: name, cert: cert, certPEM: certPEM}, nil
}

func makeAuthority(cfg CertificatesConfig, certPath string) ([]byte, error) {
	key, err := ensureKey(filepath.Join(cfg.Dir, authorityKeyFile))
	if err != nil {
		return nil, err
	}
	name := cmp.Or(cfg.Cluster, DefaultClusterName)
	der, err := signAuthority(name, key, time.Now().Add(-certificateBackdate), authorityLifetime)
	if err != nil {
		return nil, fmt.Errorf("sign %s: %w", certPath, err)
	}
	content := certificatePEM(der)
	return content, createFile(certPath, content, 0o644)
}

// nodeCertificate creates what is missing in a node's folder, and checks the result.
func (a *certificateAuthority) nodeCertificate(name string) (NodeCertificate, error) {
	dir := filepath.Join(a.dir, name)
	files := NodeCertificate{
		Node: name,
		CA:   filepath.Join(dir, authorityCertFile),
		Cert: filepath.Join(dir, nodeCertFile),
		Key:  filepath.Join(dir, nodeKeyFile),
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return files, err
	}
	if err := a.ensureCopy(files.CA); err != nil {
		return files, err
	}
	if _, err := os.Stat(files.Cert); errors.Is(err, fs.ErrNotExist) {
		if err := a.sign(name, files); err != nil {
			return files, err
		}
		files.Made = true
	}
	// The same checks as when the node starts.
	identity, err := LoadFiles(Files{CA: files.CA, Cert: files.Cert, Key: files.Key}, name)
	if errors.Is(err, fs.ErrNotExist) {
		return files, fmt.Errorf("%w: delete %s too, to get a new key with its certificate", err, files.Cert)
	}
	if err != nil {
		return files, err
	}
	if identity.clusterName != a.cluster {
		return files, fmt.Errorf("%s is for cluster %q, not %q", files.Cert, identity.clusterName, a.cluster)
	}
	return files, nil
}

// ensureCopy copies the authority's certificate into a node's folder, or checks the copy.
func (a *certificateAuthority) ensureCopy(path string) error {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return createFile(path, a.certPEM, 0o644)
	}
	if err != nil {
		return err
	}
	if !bytes.Equal(content, a.certPEM) {
		return fmt.Errorf("%s and %s are different CAs: give a new CA a new folder", path, filepath.Join(a.dir, authorityCertFile))
	}
	return nil
}

// signingKey reads the authority's key. Only signing needs it, so it may otherwise be kept elsewhere.
func (a *certificateAuthority) signingKey() (*ecdsa.PrivateKey, error) {
	path := filepath.Join(a.dir, authorityKeyFile)
	key, err := readKey(path)
	if err != nil {
		return nil, fmt.Errorf("signing requires the CA's key: %w: put it back, or create a new CA in a new folder", err)
	}
	if !key.PublicKey.Equal(a.cert.PublicKey) {
		return nil, fmt.Errorf("%s is not the key of %s", path, authorityCertFile)
	}
	return key, nil
}

// sign creates the node's certificate, and its key if there is none.
func (a *certificateAuthority) sign(name string, files NodeCertificate) error {
	authorityKey, err := a.signingKey()
	if err != nil {
		return err
	}
	key, err := ensureKey(files.Key)
	if err != nil {
		return err
	}
	der, err := signNode(Certified{Cluster: a.cluster, Name: name}, nodeLifetime, key.Public(), a.cert, authorityKey)
	if err != nil {
		return fmt.Errorf("sign %s: %w", files.Cert, err)
	}
	return createFile(files.Cert, certificatePEM(der), 0o644)
}

// signNode signs a node's certificate, which expires no later than its authority's.
func signNode(node Certified, lifetime time.Duration, key any, authority *x509.Certificate, authorityKey *ecdsa.PrivateKey) ([]byte, error) {
	template := certificateTemplate(node.Name, lifetime)
	if template.NotAfter.After(authority.NotAfter) {
		template.NotAfter = authority.NotAfter
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	template.DNSNames = []string{node.Name}
	template.URIs = nodeURIs(node)
	return x509.CreateCertificate(rand.Reader, template, authority, key, authorityKey)
}

// signAuthority signs an authority's own certificate.
func signAuthority(cluster string, key *ecdsa.PrivateKey, validFrom time.Time, lifetime time.Duration) ([]byte, error) {
	template := certificateTemplate(cluster, lifetime)
	template.NotBefore = validFrom
	template.IsCA = true
	template.BasicConstraintsValid = true
	template.MaxPathLenZero = true
	template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	return x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
}

// certificateTemplate leaves out the serial number, so that x509.CreateCertificate draws one.
func certificateTemplate(name string, lifetime time.Duration) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"atoll"}, CommonName: name},
		NotBefore: now.Add(-certificateBackdate),
		NotAfter:  now.Add(lifetime),
	}
}

// ensureKey reads the private key in a file, or creates one there.
func ensureKey(path string) (*ecdsa.PrivateKey, error) {
	key, err := readKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	key, err = newKey()
	if err != nil {
		return nil, err
	}
	content, err := keyPEM(key)
	if err != nil {
		return nil, err
	}
	return key, createFile(path, content, 0o600)
}

func readKey(path string) (*ecdsa.PrivateKey, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	key, err := parseKey(content)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return key, nil
}

// keyPEM encodes a private key in PEM form; parseKey decodes it.
func keyPEM(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

func parseKey(content []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(content)
	if block != nil && block.Type == "EC PRIVATE KEY" { // as Helm and cert-manager write it
		return x509.ParseECPrivateKey(block.Bytes)
	}
	if block == nil || block.Type != "PRIVATE KEY" {
		return nil, errors.New("it holds no ECDSA private key in PEM form")
	}
	return parseKeyDER(block.Bytes)
}

func parseKeyDER(der []byte) (*ecdsa.PrivateKey, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("it is not an ECDSA key")
	}
	return key, nil
}

func certificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// parseCertificates parses all certificates in PEM form, at least one.
func parseCertificates(content []byte) (certificates []*x509.Certificate, err error) {
	for {
		block, rest := pem.Decode(content)
		if block == nil {
			break
		}
		content = rest
		if block.Type != "CERTIFICATE" {
			continue
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		certificates = append(certificates, certificate)
	}
	if len(certificates) == 0 {
		return nil, errors.New("it holds no certificate in PEM form")
	}
	return certificates, nil
}

func parseCertificate(content []byte) (*x509.Certificate, error) {
	block, _ := pem.Decode(content)
	if block == nil || block.Type != "CERTIFICATE" {
		return nil, errors.New("it holds no certificate in PEM form")
	}
	return x509.ParseCertificate(block.Bytes)
}

// createFile creates a file that must not exist yet. It appears complete or not at all, since
// link(2), unlike rename(2), never replaces a file.
func createFile(path string, content []byte, mode fs.FileMode) error {
	if err := durable.Publish(path, content, mode, os.Link); err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	return nil
}
