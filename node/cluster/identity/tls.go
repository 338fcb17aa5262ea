package identity

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/rs/zerolog"
)

// Certified is the node that a certificate names.
type Certified struct {
	Cluster, Name string
	// ID is the node's UUID. Certificates from files have none, since they are created before the
	// node is.
	ID string
}

// Fault returns an error if the certificate is not that of the expected node. Empty fields of
// expected match any node.
func (c Certified) Fault(expected Certified) error {
	switch {
	case c.ID != "" && expected.ID != "" && c.ID != expected.ID:
		return fmt.Errorf("%w: it is for node %s with the id %s, not %s", ErrOtherCertificate, c.Name, c.ID, expected.ID)
	case expected.Name != "" && c.Name != expected.Name:
		return fmt.Errorf("%w: it is for node %s, not %s", ErrOtherCertificate, c.Name, expected.Name)
	}
	return nil
}

// ErrOtherCertificate says that a node has shown another node's certificate.
var ErrOtherCertificate = errors.New("the certificate is another node's")

// complaintInterval is how often an ongoing problem is logged.
const complaintInterval = 10 * time.Second

// errUntrusted says that a certificate is from no authority that this node trusts.
var errUntrusted = errors.New("the certificate is not from this cluster's authority")

// trust has the trusted authorities.
type trust struct {
	// revision is the record's; 0 for authorities from a file.
	revision    uint64
	authorities []*x509.Certificate
	pool        *x509.CertPool
}

func newTrust(revision uint64, authorities []*x509.Certificate) *trust {
	t := &trust{revision: revision, authorities: authorities, pool: x509.NewCertPool()}
	for _, authority := range authorities {
		t.pool.AddCert(authority)
	}
	return t
}

// has reports whether an authority is trusted.
func (t *trust) has(hash AuthorityHash) bool { return indexOfAuthority(t.authorities, hash) >= 0 }

// indexOfAuthority returns -1 if no certificate has the hash.
func indexOfAuthority(certificates []*x509.Certificate, hash AuthorityHash) int {
	return slices.IndexFunc(certificates, func(c *x509.Certificate) bool { return HashOf(c) == hash })
}

// AuthorityHash is the SHA-256 of an authority's certificate.
type AuthorityHash [sha256.Size]byte

// HashOf returns the hash by which an authority is identified.
func HashOf(certificate *x509.Certificate) AuthorityHash { return sha256.Sum256(certificate.Raw) }

// TLS is this node's side of the mutual TLS between nodes. Certificate and trust may change at
// any time: each handshake uses the current ones.
type TLS struct {
	// clusterName is the host of the certificates' URIs, atoll://CLUSTER/node/NAME and
	// atoll://CLUSTER/id/UUID.
	clusterName string
	// bound says that certificates must name the node's id, which those from files don't.
	bound bool
	// certificate is the node's, followed by its authority's.
	certificate atomic.Pointer[tls.Certificate]
	trust       atomic.Pointer[trust]
	// Log receives failed handshakes that an operator must know of; complained is when it last
	// did, in Unix nanoseconds.
	Log        zerolog.Logger
	complained atomic.Int64
}

// Server returns the configuration for connections from other nodes, for any of the protocols. A
// client that offers only ProtocolEnroll needs no certificate, and can do nothing else.
func (t *TLS) Server(protocols ...string) *tls.Config {
	mutual := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.certificate.Load(), nil },
		ClientAuth:             tls.RequireAnyClientCert,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		VerifyConnection:       func(state tls.ConnectionState) error { return t.verifyConnection(state, Certified{}) },
	}
	enrolling := mutual.Clone()
	enrolling.ClientAuth, enrolling.VerifyConnection = tls.NoClientCert, nil
	enrolling.NextProtos = []string{ProtocolEnroll}
	mutual.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if t.bound && len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == ProtocolEnroll {
			return enrolling, nil
		}
		return nil, nil
	}
	return mutual
}

// Client returns the configuration for connections to a node. Empty fields of expected match any
// node. The usual check of the host name does not fit, since nodes' addresses change: the
// certificate must be from the cluster's authority and for that node.
func (t *TLS) Client(protocol string, expected Certified) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return t.certificate.Load(), nil },
		InsecureSkipVerify:     true, // verifyConnection verifies, without the host name
		NextProtos:             []string{protocol},
		SessionTicketsDisabled: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			err := t.verifyConnection(state, expected)
			t.Complain(err)
			return err
		},
	}
}

// Complain logs that this node does not trust another, at most every complaintInterval: callers
// retry constantly, and don't report it.
func (t *TLS) Complain(err error) {
	if !errors.Is(err, errUntrusted) {
		return
	}
	now, last := time.Now().UnixNano(), t.complained.Load()
	if time.Duration(now-last) > complaintInterval && t.complained.CompareAndSwap(last, now) {
		t.Log.Warn().Err(err).Msg("this node does not trust another")
	}
}

// HasComplained reports whether this node has lately met another that it does not trust.
func (t *TLS) HasComplained() bool {
	return time.Since(time.Unix(0, t.complained.Load())) < 3*complaintInterval
}

func (t *TLS) verifyConnection(state tls.ConnectionState, expected Certified) error {
	node, err := t.verify(state.PeerCertificates)
	if err != nil {
		return err
	}
	return node.Fault(expected)
}

// verify verifies a certificate chain, and returns the node that it is for.
func (t *TLS) verify(chain []*x509.Certificate) (Certified, error) {
	if len(chain) == 0 {
		return Certified{}, errors.New("no certificate")
	}
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         t.trust.Load().pool,
		Intermediates: intermediates,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	if err != nil {
		return Certified{}, untrusted(chain[0], err)
	}
	node, err := CertifiedNode(chain[0])
	switch {
	case err != nil:
		return node, err
	case node.Cluster != t.clusterName:
		return node, fmt.Errorf("certificate is for cluster %q, not %q", node.Cluster, t.clusterName)
	case t.bound && node.ID == "":
		return node, fmt.Errorf("certificate of node %q has no URI atoll://CLUSTER/id/UUID: this cluster issues its certificates itself and accepts none from files", node.Name)
	}
	return node, nil
}

// untrusted adds the likely causes to an error of x509. This node can't know which one it is.
func untrusted(certificate *x509.Certificate, err error) error {
	if !errors.As(err, new(x509.UnknownAuthorityError)) {
		return fmt.Errorf("certificate %q of %s: %w", certificate.Subject.CommonName, certificate.Issuer.CommonName, err)
	}
	return fmt.Errorf("%w: either the node there is in another cluster, or the CA was replaced while one of the two was away, "+
		"and that one needs a new join token ('atoll node token create --member NAME' on another node): %w", errUntrusted, err)
}

// Issuer returns the trusted authority that signed a certificate; the zero hash if there is none.
func (t *TLS) Issuer(certificate *x509.Certificate) (hash AuthorityHash) {
	for _, authority := range t.trust.Load().authorities {
		if certificate.CheckSignatureFrom(authority) == nil {
			return HashOf(authority)
		}
	}
	return hash
}

// Trusts reports whether this node trusts an authority.
func (t *TLS) Trusts(authority AuthorityHash) bool { return t.trust.Load().has(authority) }

// Expires returns when this node's certificate expires.
func (t *TLS) Expires() time.Time { return t.certificate.Load().Leaf.NotAfter }

// Begins returns when its validity has begun.
func (t *TLS) Begins() time.Time { return t.certificate.Load().Leaf.NotBefore }

// nodeName matches valid names: the labels of host names.
var nodeName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// IsNodeName reports whether text is a valid name for a node or cluster.
func IsNodeName(text string) bool { return nodeName.MatchString(text) }

// isNodeID reports whether text is a node's id: a UUID in the canonical form alone, so that a
// removed node can't come back by capital letters.
func isNodeID(text string) bool {
	id, err := uuid.Parse(text)
	return err == nil && id.String() == text
}

// CertifiedNode returns the node that a certificate was issued for.
func CertifiedNode(certificate *x509.Certificate) (Certified, error) {
	var node Certified
	for _, uri := range certificate.URIs {
		name, isNode := strings.CutPrefix(uri.Path, "/node/")
		id, isID := strings.CutPrefix(uri.Path, "/id/")
		switch {
		case uri.Scheme != "atoll" || uri.Host == "" || !isNode && !isID:
			continue
		case node.Cluster != "" && node.Cluster != uri.Host, isNode && node.Name != "", isID && node.ID != "":
			return Certified{}, errors.New("certificate names two nodes")
		case isNode && IsNodeName(name):
			node.Cluster, node.Name = uri.Host, name
		case isID && isNodeID(id):
			node.Cluster, node.ID = uri.Host, id
		}
	}
	if node.Name == "" {
		return Certified{}, errors.New("certificate has no URI atoll://CLUSTER/node/NAME, so it is not a node's")
	}
	return node, nil
}

// nodeURIs returns the URIs that name a node in its certificate; CertifiedNode parses them.
func nodeURIs(node Certified) []*url.URL {
	uris := []*url.URL{{Scheme: "atoll", Host: node.Cluster, Path: "/node/" + node.Name}}
	if node.ID != "" {
		uris = append(uris, &url.URL{Scheme: "atoll", Host: node.Cluster, Path: "/id/" + node.ID})
	}
	return uris
}

// String returns the node's name for logs.
func (c Certified) String() string { return cmp.Or(c.Name, c.ID, "unknown") }
