// Package identity is a node's identity towards other nodes: a certificate from the cluster's authority.
//
// Certificates are either in files that the operator provides (certs.go), or issued by the cluster itself. Then its first
// node creates the authority (opening.go); others enrol with a join token (jointoken.go, enroll.go, enroller.go), and renew
// their certificates (renew.go). The keyring (keyring.go) holds them. tls.go serves both kinds: it knows whom this node
// trusts, and what it shows. rotation.go plans how a new authority replaces the old one.
package identity

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// The cluster's own certificate authority. The first node creates it (keyring.go), the state
// machine stores it (metadata/cluster_authority.go), and any node signs with it: for nodes with a join
// token (enroll.go), and for nodes that renew their certificate (renew.go).

// IssuedLifetime is the lifetime of certificates that the cluster issues. They are renewed
// after two thirds of it.
const IssuedLifetime = 90 * 24 * time.Hour

// enrolledLifetime is the lifetime of a node's first certificate, with which it joins. Only
// members get one with the full lifetime: a node that never joins is on no list, and could
// not be removed.
const enrolledLifetime = time.Hour

// ErrNoAuthority says that the cluster uses certificates from files.
var ErrNoAuthority = errors.New("this cluster uses certificates from files (cluster.ca, cluster.cert, cluster.key) and has no CA of its own: use 'atoll cluster certs' with the folder that they come from")

// Authority is the cluster's certificate authority, ready to sign. Secret.
type Authority struct {
	revision uint64
	// certificates are all trusted ones; the first belongs to key.
	certificates []*x509.Certificate
	key          *ecdsa.PrivateKey
}

// ParseAuthority reads the authority from its record. Error: ErrNoAuthority if there is none.
func ParseAuthority(record *atoll.ClusterAuthority) (*Authority, error) {
	if record.GetRevision() == 0 {
		return nil, ErrNoAuthority
	}
	a := &Authority{revision: record.GetRevision()}
	for _, recorded := range record.GetCertificates() {
		certificate, err := x509.ParseCertificate(recorded.GetDer())
		if err != nil {
			return nil, fmt.Errorf("parse the cluster's certificate authority, revision %d: %w", a.revision, err)
		}
		a.certificates = append(a.certificates, certificate)
	}
	key, err := parseKeyDER(record.GetCertificates()[0].GetKey())
	if err != nil {
		return nil, fmt.Errorf("parse the key of the cluster's certificate authority, revision %d: %w", a.revision, err)
	}
	a.key = key
	return a, nil
}

// MakeAuthority creates a new authority, which no node trusts yet.
func MakeAuthority(cluster string) (*atoll.AuthorityCertificate, error) {
	return newAuthorityRecord(cluster, authorityLifetime)
}

// MakeSuccessor creates the authority for a rotation. It expires after this one, even if this one was made by a clock that
// was ahead, since nodes tell the order of authorities by that.
func (a *Authority) MakeSuccessor() (*atoll.AuthorityCertificate, error) {
	lifetime := max(authorityLifetime, time.Until(a.Signer().NotAfter)+time.Second)
	return newAuthorityRecord(a.Signer().Subject.CommonName, lifetime)
}

func newAuthorityRecord(cluster string, lifetime time.Duration) (*atoll.AuthorityCertificate, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	// If this clock is ahead, the authority must stay valid after its correction. Nodes renew their own certificates then.
	der, err := signAuthority(cluster, key, time.Unix(0, 0), lifetime)
	if err != nil {
		return nil, fmt.Errorf("make certificate authority: %w", err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode key: %w", err)
	}
	return &atoll.AuthorityCertificate{Der: der, Key: encoded, CreatedUnixMs: time.Now().UnixMilli()}, nil
}

func newKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	return key, nil
}

// Signer returns the certificate that belongs to the signing key.
func (a *Authority) Signer() *x509.Certificate { return a.certificates[0] }

// Issue issues a certificate for a node's key.
func (a *Authority) Issue(node Certified, lifetime time.Duration, key any) (*atoll.IssuedCertificate, error) {
	node.Cluster = a.Signer().Subject.CommonName
	if !IsNodeName(node.Name) || !isNodeID(node.ID) {
		return nil, fmt.Errorf("%q with the id %q is not a valid node", node.Name, node.ID)
	}
	der, err := signNode(node, lifetime, key, a.Signer(), a.key)
	if err != nil {
		return nil, fmt.Errorf("sign certificate of node %s: %w", node.Name, err)
	}
	issued := &atoll.IssuedCertificate{Chain: [][]byte{der, a.Signer().Raw}, Revision: a.revision}
	for _, certificate := range a.certificates {
		issued.Trusted = append(issued.Trusted, certificate.Raw)
	}
	return issued, nil
}

// makeRequest makes a certificate signing request, which proves possession of the key.
func makeRequest(key *ecdsa.PrivateKey) ([]byte, error) {
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, fmt.Errorf("make signing request: %w", err)
	}
	return request, nil
}

// RequestedKey verifies a signing request and returns its key.
func RequestedKey(request []byte) (*ecdsa.PublicKey, error) {
	parsed, err := x509.ParseCertificateRequest(request)
	if err == nil {
		err = parsed.CheckSignature()
	}
	if err != nil {
		return nil, fmt.Errorf("signing request: %w", err)
	}
	key, ok := parsed.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, errors.New("signing request: its key is not an ECDSA key on P-256")
	}
	return key, nil
}
