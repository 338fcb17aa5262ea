package certificate

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/crypto/acme"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxChallengeAnswers limits concurrent handshakes that ask for a challenge's answer: each reads the cluster's
	// state.
	maxChallengeAnswers = 8
	// challengeTimeout limits such a read.
	challengeTimeout = 5 * time.Second
)

// ACMERecords stores the certificate that all nodes share. *metadata.Store implements it.
type ACMERecords interface {
	// RegistryCertificate returns the record that this node knows; revision 0 if there is none.
	RegistryCertificate() (*proto.RegistryCertificate, error)
	// PutRegistryCertificate replaces the record of the same revision and increments the revision. Fails with
	// metadata.ErrChanged if the record has changed.
	PutRegistryCertificate(ctx context.Context, certificate *proto.RegistryCertificate) error
	// CatchUp returns once this node has applied everything acknowledged before.
	CatchUp(ctx context.Context) error
}

// ACMEConfig configures ACME.
type ACMEConfig struct {
	// Directory is the URL of the authority's directory. Default: Let's Encrypt.
	Directory string
	// Roots verify the directory's server; nil for the system's.
	Roots *x509.CertPool
	// CA is their file, for when Roots is nil.
	CA *textfile.Authorities
	// Domains are the host names that clients use; at least one.
	Domains []string
	// Email is the contact for the authority; may be empty.
	Email  string
	Logger zerolog.Logger
	// BindingKeyID and BindingKeyFile are for external account binding; empty for none.
	BindingKeyID, BindingKeyFile string
	// Network makes the connections.
	Network dial.Network
}

// ACME provides a certificate from an ACME authority (RFC 8555). The nodes share it through the cluster's state: the
// leader obtains it (Keep), and every node serves it, even without a quorum, and answers the authority's challenges.
// These are TLS handshakes on port 443 of each name (TLS-ALPN-01, RFC 8737): no port for plain HTTP is needed, and a
// balancer that forwards TCP may send them to any node.
type ACME struct {
	cfg      ACMEConfig
	records  ACMERecords
	interval time.Duration
	now      func() time.Time
	answers  chan struct{}
	current  atomic.Pointer[tls.Certificate]
	// hasOrdered says that this process has asked for a certificate.
	hasOrdered atomic.Bool

	mu       sync.Mutex // guards what follows
	revision uint64     // revision of the record last read
	problem  string     // last problem with the record, so that it is logged once
}

// NewACME returns an ACME that has no certificate until it has read the records.
func NewACME(cfg ACMEConfig, records ACMERecords) *ACME {
	cfg.Directory = cmp.Or(cfg.Directory, acme.LetsEncryptURL)
	return &ACME{
		cfg: cfg, records: records, interval: follow.Interval, now: time.Now,
		answers: make(chan struct{}, maxChallengeAnswers),
	}
}

// Run follows the records until ctx ends.
func (a *ACME) Run(ctx context.Context) error {
	a.refresh()
	return follow.Every(ctx, a.interval, a.refresh)
}

// NotAfter is when the current certificate expires; zero if there is none yet.
func (a *ACME) NotAfter() time.Time {
	if current := a.current.Load(); current != nil {
		return current.Leaf.NotAfter
	}
	return time.Time{}
}

// errNoCertificate ends the handshake; the log has the reason.
var errNoCertificate = errors.New("the cluster has no certificate yet")

// GetCertificate implements the field of tls.Config. An authority's challenge gets its answer, any other handshake the
// certificate.
func (a *ACME) GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if isChallenge(hello) {
		return a.answer(hello.Context(), strings.ToLower(hello.ServerName))
	}
	if a.current.Load() == nil {
		a.refresh()
	}
	if current := a.current.Load(); current != nil {
		return current, nil
	}
	return nil, errNoCertificate
}

// isChallenge reports whether a handshake is an ACME challenge: it offers no other protocol (RFC 8737 section 3).
// net/http closes the connection afterwards.
func isChallenge(hello *tls.ClientHelloInfo) bool {
	return len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == acme.ALPNProto
}

// answer makes the certificate that answers a challenge. It catches up first: the leader stored the challenge before
// the authority was told to validate it, but it may not have reached this node.
func (a *ACME) answer(ctx context.Context, name string) (*tls.Certificate, error) {
	if !slices.Contains(a.cfg.Domains, name) {
		return nil, fmt.Errorf("answer challenge for %q: not a configured domain", name)
	}
	select {
	case a.answers <- struct{}{}:
		defer func() { <-a.answers }()
	default:
		return nil, fmt.Errorf("answer challenge for %s: too many at once", name)
	}
	ctx, cancel := context.WithTimeout(ctx, challengeTimeout)
	defer cancel()
	if err := a.records.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("answer challenge for %s: %w", name, err)
	}
	record, err := a.records.RegistryCertificate()
	if err != nil {
		return nil, fmt.Errorf("answer challenge for %s: %w", name, err)
	}
	for _, challenge := range record.GetChallenges() {
		if challenge.GetDomain() != name {
			continue
		}
		key, err := parseKey(record.GetAccountKey())
		if err != nil {
			return nil, fmt.Errorf("answer challenge for %s: account's key: %w", name, err)
		}
		certificate, err := (&acme.Client{Key: key}).TLSALPN01ChallengeCert(challenge.GetToken(), name)
		if err != nil {
			return nil, fmt.Errorf("answer challenge for %s: %w", name, err)
		}
		a.cfg.Logger.Info().Str("domain", name).Msg("answered ACME challenge")
		return &certificate, nil
	}
	return nil, fmt.Errorf("answer challenge for %s: there is none", name)
}

// refresh reads the record and uses its certificate if it is new and valid.
func (a *ACME) refresh() {
	a.mu.Lock()
	defer a.mu.Unlock()
	record, err := a.records.RegistryCertificate()
	if err == nil && record.GetRevision() == a.revision {
		return
	}
	var pair *tls.Certificate
	if err == nil {
		a.revision = record.GetRevision()
		pair, err = parsePair(record)
	}
	if err != nil {
		if text := err.Error(); text != a.problem {
			a.problem = text
			a.cfg.Logger.Error().Err(err).Msg("cannot use the cluster's certificate")
		}
		return
	}
	a.problem = ""
	if current := a.current.Load(); pair == nil || current != nil && pair.Leaf.Equal(current.Leaf) {
		return
	}
	a.current.Store(pair)
	a.cfg.Logger.Info().Stringer("serial", pair.Leaf.SerialNumber).Time("until", pair.Leaf.NotAfter).Msg("loaded certificate from the cluster")
}

// parsePair returns the certificate of a record; nil if it has none.
func parsePair(record *proto.RegistryCertificate) (*tls.Certificate, error) {
	chain := record.GetChain()
	if len(chain) == 0 {
		return nil, nil
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, err
	}
	key, err := parseKey(record.GetKey())
	if err != nil {
		return nil, fmt.Errorf("its key: %w", err)
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return nil, errors.New("its key belongs to another certificate")
	}
	return &tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: leaf}, nil
}

// parseKey parses a key made by newKey.
func parseKey(der []byte) (*ecdsa.PrivateKey, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("not an ECDSA key")
	}
	return key, nil
}
