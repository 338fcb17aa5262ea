package identity

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/node/datafolder"
	atoll "github.com/atollregistry/atoll/proto"
)

// credentialsFile has what the cluster has issued to a node, in its first data folder. It is
// one file, so that key, certificate and trust change together.
const credentialsFile = "certificate.json"

// credentialsFormat is the version of certificate.json.
// With sealed keys it is sealedFormat.
const credentialsFormat, sealedFormat = 1, 2

// savedIdentity is the content of certificate.json; keys and certificates are in PEM form.
// Secret.
type savedIdentity struct {
	Format int `json:"format"`
	// Revision is that of the authorities in Trusted.
	Revision uint64 `json:"revision"`
	Trusted  string `json:"trusted,omitempty"`
	// GivenUp has the authorities that were trusted until the answer to a join token lacked them. The node's state may
	// still have them under a higher revision, if the cluster has lost a rotation.
	GivenUp string `json:"given_up,omitempty"`
	// GivenUpIn is the id of the cluster that lacked them.
	GivenUpIn string `json:"given_up_in,omitempty"`
	// Certificate is the node's, followed by that of the authority that signed it; empty until
	// the node has one.
	Certificate string `json:"certificate,omitempty"`
	Key         string `json:"key,omitempty"`
	// RequestedKey is the key for which the node requests a certificate with a join token. A
	// token is valid for one key, so it is saved before the first request, and kept until the
	// node has a certificate as a member.
	RequestedKey string `json:"requested_key,omitempty"`
	// AuthorityKey is the authority's own, on the node that created it, until the cluster's
	// state has it.
	AuthorityKey string `json:"authority_key,omitempty"`
	// Sealed stands in the file for the three keys.
	Sealed *atoll.Sealed `json:"sealed,omitempty"`
	// sealKey is the id of the key that seals them; empty for none.
	sealKey string
	// tentative says that the file has keys which can't be opened. They may be a member's, so only a new certificate replaces them.
	tentative bool
}

// readCredentials reads certificate.json and opens its keys; empty if there is none yet.
func readCredentials(folder *datafolder.Folder) (savedIdentity, error) {
	saved, err := readCredentialsFile(folder)
	if err != nil || saved.Sealed == nil {
		return saved, err
	}
	if err := saved.open(folder); err != nil {
		return saved, fmt.Errorf("open the sealed keys in %s: %w", filepath.Join(folder.Path, credentialsFile), err)
	}
	return saved, nil
}

func readCredentialsFile(folder *datafolder.Folder) (savedIdentity, error) {
	path := filepath.Join(folder.Path, credentialsFile)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return newIdentity(folder), nil
	}
	if err != nil {
		return savedIdentity{}, fmt.Errorf("read %s: %w", path, err)
	}
	var c savedIdentity
	if err := json.Unmarshal(content, &c); err != nil {
		// Errors of encoding/json quote at most one character.
		return savedIdentity{}, fmt.Errorf("read %s: file is damaged: %w: restore it, or move it away and start the node with a new join token", path, err)
	}
	if c.Format != credentialsFormat && c.Format != sealedFormat {
		return savedIdentity{}, fmt.Errorf("%s has format %d, this atoll knows format %d: use the version that wrote it", path, c.Format, sealedFormat)
	}
	return c, nil
}

func newIdentity(folder *datafolder.Folder) savedIdentity {
	return savedIdentity{Format: credentialsFormat, sealKey: folder.SealKeys.Newest()}
}

// HasIssued reports whether the folder has a certificate that the cluster issued.
func HasIssued(folder *datafolder.Folder) (bool, error) {
	saved, err := readCredentialsFile(folder)
	return saved.Certificate != "", err
}

// LoadIssued loads the certificate that the cluster issued, which must be in the folder.
func LoadIssued(folder *datafolder.Folder) (*TLS, error) {
	saved, err := readCredentials(folder)
	if err != nil {
		return nil, err
	}
	if saved.Certificate == "" {
		return nil, fmt.Errorf("data folder %s has no certificate: set cluster.ca, cluster.cert and cluster.key if the node used certificates from files", folder.Path)
	}
	return saved.identity(folder)
}

// save writes an identity, and keeps it only once it is on disk. k.mu is held.
func (k *Keyring) save(next savedIdentity) error {
	if err := next.write(k.folder); err != nil {
		return err
	}
	k.saved = next
	return nil
}

func (c savedIdentity) write(folder *datafolder.Folder) error {
	if folder.SealKeys.IsLost(c.sealKey) { // The file stays until the cluster has given that key up too.
		return nil
	}
	if err := c.seal(folder); err != nil {
		return fmt.Errorf("seal %s: %w", credentialsFile, err)
	}
	content, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", credentialsFile, err)
	}
	return durable.WriteFile(filepath.Join(folder.Path, credentialsFile), append(content, '\n'))
}

// install stores an issued certificate with its key.
func (c *savedIdentity) install(issued *atoll.IssuedCertificate, key *ecdsa.PrivateKey) error {
	encoded, err := keyPEM(key)
	if err != nil {
		return err
	}
	c.Key, c.RequestedKey, c.Certificate = string(encoded), "", ""
	for _, der := range issued.GetChain() {
		c.Certificate += string(certificatePEM(der))
	}
	if issued.GetRevision() >= c.Revision {
		c.trust(issued.GetRevision(), issued.GetTrusted())
	}
	return nil
}

func (c *savedIdentity) trust(revision uint64, trusted [][]byte) {
	c.Revision, c.Trusted = revision, ""
	for _, der := range trusted {
		authority := string(certificatePEM(der))
		c.Trusted += authority
		c.GivenUp = strings.ReplaceAll(c.GivenUp, authority, "")
	}
}

// giveUpTrust makes room for the answer to a join token, which replaces whatever was trusted before, or was to be founded.
func (c *savedIdentity) giveUpTrust(clusterID string) {
	c.GivenUp += c.Trusted
	c.GivenUpIn = clusterID
	c.Revision = 0
	c.AuthorityKey = ""
}

// hasGivenUp reports whether the record has an authority that the cluster no longer has.
func (c savedIdentity) hasGivenUp(record *atoll.ClusterAuthority) bool {
	return slices.ContainsFunc(record.GetCertificates(), func(certificate *atoll.AuthorityCertificate) bool {
		return strings.Contains(c.GivenUp, string(certificatePEM(certificate.GetDer())))
	})
}

// identity returns the TLS for complete credentials, and checks that they belong to the
// folder's node.
func (c savedIdentity) identity(folder *datafolder.Folder) (*TLS, error) {
	path := filepath.Join(folder.Path, credentialsFile)
	authorities, err := parseCertificates([]byte(c.Trusted))
	if err != nil {
		return nil, fmt.Errorf("read %s: trusted CAs: %w", path, err)
	}
	certificate, err := tls.X509KeyPair([]byte(c.Certificate), []byte(c.Key))
	if err != nil {
		return nil, fmt.Errorf("read %s: certificate and key: %w", path, err)
	}
	own, err := CertifiedNode(certificate.Leaf)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if own.ID != folder.Identity.ID || own.Name != folder.Identity.Name {
		return nil, fmt.Errorf("%s has the certificate of node %s with the id %s, but the data folder belongs to node %s with the id %s: "+
			"restore the right file, or move this one away and start the node with a new join token", path, own.Name, own.ID, folder.Identity.Name, folder.Identity.ID)
	}
	t := &TLS{clusterName: own.Cluster, bound: true}
	t.certificate.Store(&certificate)
	t.trust.Store(newTrust(c.Revision, authorities))
	return t, nil
}

// foundCluster creates the credentials of a cluster's first node: an authority, and a
// certificate signed by it. They are written at once, so that a crash leaves all or nothing.
func foundCluster(folder *datafolder.Folder, lifetime time.Duration) (savedIdentity, error) {
	record, err := MakeAuthority(DefaultClusterName)
	if err != nil {
		return savedIdentity{}, err
	}
	made, err := ParseAuthority(&atoll.ClusterAuthority{Revision: 1, Certificates: []*atoll.AuthorityCertificate{record}})
	if err != nil {
		return savedIdentity{}, err
	}
	c, err := certifyFolder(folder, made, lifetime)
	if err != nil {
		return savedIdentity{}, err
	}
	authorityKey, err := keyPEM(made.key)
	if err != nil {
		return savedIdentity{}, err
	}
	c.AuthorityKey = string(authorityKey)
	return c, c.write(folder)
}

// certifyFolder returns new credentials for the node of a folder, which are not saved yet.
func certifyFolder(folder *datafolder.Folder, authority *Authority, lifetime time.Duration) (savedIdentity, error) {
	key, err := newKey()
	if err != nil {
		return savedIdentity{}, err
	}
	issued, err := authority.Issue(Certified{Name: folder.Identity.Name, ID: folder.Identity.ID}, lifetime, key.Public())
	if err != nil {
		return savedIdentity{}, err
	}
	c := savedIdentity{Format: credentialsFormat, sealKey: folder.SealKeys.Newest()}
	err = c.install(issued, key)
	return c, err
}

// Keyring holds a running node's credentials, and keeps the file and the TLS consistent.
type Keyring struct {
	folder *datafolder.Folder
	side   *TLS

	mu    sync.Mutex // guards saved
	saved savedIdentity
}

func openKeyring(folder *datafolder.Folder, saved savedIdentity) (*Keyring, error) {
	identity, err := saved.identity(folder)
	if err != nil {
		return nil, err
	}
	return &Keyring{folder: folder, side: identity, saved: saved}, nil
}

// TLS implements Credentials.
func (k *Keyring) TLS() *TLS { return k.side }

// ByToken implements Credentials.
func (k *Keyring) ByToken() bool { return true }

// Trusts implements Credentials.
func (k *Keyring) Trusts(issuer AuthorityHash) bool { return k.side.Trusts(issuer) }

// Reload implements Credentials: only the node itself writes its file.
func (k *Keyring) Reload() (read bool, err error) { return false, nil }

// Adopt trusts the authority in the state, if it is newer than the trusted one. It takes effect
// even if the file can't be written, since the state has it as well.
func (k *Keyring) Adopt(record *atoll.ClusterAuthority) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if record.GetRevision() <= k.saved.Revision || k.isLost(record) || k.saved.hasGivenUp(record) {
		return nil
	}
	var trusted [][]byte
	var authorities []*x509.Certificate
	for _, recorded := range record.GetCertificates() {
		certificate, err := x509.ParseCertificate(recorded.GetDer())
		if err != nil {
			return fmt.Errorf("parse the cluster's certificate authority, revision %d: %w", record.GetRevision(), err)
		}
		trusted, authorities = append(trusted, certificate.Raw), append(authorities, certificate)
	}
	k.side.trust.Store(newTrust(record.GetRevision(), authorities))
	next := k.saved
	next.trust(record.GetRevision(), trusted)
	return k.save(next)
}

// isCurrent reports whether a record is at least as new as the trusted authority, and not of a rotation that the cluster has lost.
func (k *Keyring) isCurrent(record *atoll.ClusterAuthority) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return record.GetRevision() >= k.side.trust.Load().revision && !k.saved.hasGivenUp(record)
}

// renew replaces the certificate for all later handshakes, once it is on disk.
func (k *Keyring) renew(issued *atoll.IssuedCertificate, key *ecdsa.PrivateKey) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	next := k.saved
	if err := next.install(issued, key); err != nil {
		return err
	}
	identity, err := next.identity(k.folder)
	if err != nil {
		return err
	}
	if _, err := identity.verify([]*x509.Certificate{identity.certificate.Load().Leaf}); err != nil {
		return fmt.Errorf("the new certificate is not valid: %w", err)
	}
	if err := k.save(next); err != nil {
		return err
	}
	k.side.trust.Store(identity.trust.Load())
	k.side.certificate.Store(identity.certificate.Load())
	return nil
}

// PendingAuthority implements Credentials.
func (k *Keyring) PendingAuthority() (*atoll.AuthorityCertificate, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.saved.AuthorityKey == "" {
		return nil, nil
	}
	key, err := parseKey([]byte(k.saved.AuthorityKey))
	if err != nil {
		return nil, fmt.Errorf("read authority_key of %s: %w", credentialsFile, err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	certificate := k.side.trust.Load().authorities[0]
	return &atoll.AuthorityCertificate{Der: certificate.Raw, Key: encoded, CreatedUnixMs: certificate.NotAfter.Add(-authorityLifetime).UnixMilli()}, nil
}

// ForgetPendingAuthority drops the authority's key from the file, now that the state has it.
func (k *Keyring) ForgetPendingAuthority() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.saved.AuthorityKey == "" {
		return nil
	}
	next := k.saved
	next.AuthorityKey = ""
	return k.save(next)
}
