package identity

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/consensus/util/loop"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// renewalPoll is how often a node checks whether its certificate is due for renewal.
	renewalPoll = time.Second
	// renewalRetryMin and renewalRetryMax bound the pause after a failed renewal.
	renewalRetryMin = time.Second
	renewalRetryMax = time.Minute
	// renewalTimeout bounds one request for a certificate.
	renewalTimeout = 10 * time.Second
	// SelfRenewalShare: once only this part (1/6) of the lifetime is left, a node that gets no
	// answer signs its certificate itself, with the key in its state. Otherwise a cluster that
	// lost its quorum for long could never regain it.
	SelfRenewalShare = 6
)

// HashOfDER is HashOf for an encoded certificate.
func HashOfDER(der []byte) AuthorityHash { return sha256.Sum256(der) }

// certificateChain returns this node's certificate, for verify.
func certificateChain(t *TLS) []*x509.Certificate {
	return []*x509.Certificate{t.certificate.Load().Leaf}
}

// lifetimeOf returns the lifetime for which a certificate was issued.
func lifetimeOf(certificate *x509.Certificate) time.Duration {
	return certificate.NotAfter.Sub(certificate.NotBefore.Add(certificateBackdate))
}

// renewalDue returns when a certificate is to be renewed: after two thirds of its lifetime, or
// up to a twentieth earlier, so that not all nodes ask at once.
func renewalDue(certificate *x509.Certificate, jitter float64) time.Time {
	lifetime := float64(lifetimeOf(certificate))
	return certificate.NotAfter.Add(-time.Duration(lifetime/3 + jitter*lifetime/20))
}

// Renewal renews this node's certificate while it runs.
type Renewal struct {
	Self *atoll.Node
	// Authority returns the cluster's authority, from this node's state.
	Authority func() *atoll.ClusterAuthority
	// Members returns the nodes of the cluster, Conn the connection to one.
	Members func() []*atoll.Node
	Conn    func(nodeID string) (grpc.ClientConnInterface, error)
	// Lifetime is that of the certificates that this node signs.
	Lifetime time.Duration
	Log      zerolog.Logger

	keys *Keyring
}

// Renew implements Credentials.
func (k *Keyring) Renew(ctx context.Context, r *Renewal) error {
	r.keys = k
	return r.run(ctx)
}

func (r *Renewal) run(ctx context.Context) error {
	retries := loop.Backoff{First: renewalRetryMin, Max: renewalRetryMax}
	jitter, failures := rand.Float64(), 0
	for {
		wait := renewalPoll
		if reason := r.reason(time.Now(), jitter); reason != "" {
			if err := r.renew(ctx, reason); err == nil {
				jitter, failures = rand.Float64(), 0
			} else if ctx.Err() == nil {
				r.Log.Warn().Err(err).Time("expires", r.leaf().NotAfter).Str("reason", reason).Msg("certificate not renewed, trying again")
				failures++
				wait = retries.After(failures)
			}
		}
		if loop.Poll(ctx, wait) != nil {
			return nil
		}
	}
}

func (r *Renewal) leaf() *x509.Certificate { return r.keys.side.certificate.Load().Leaf }

// reason says why the certificate should be renewed now; empty if it should not.
func (r *Renewal) reason(now time.Time, jitter float64) string {
	switch lifetime := lifetimeOf(r.leaf()); {
	case now.After(renewalDue(r.leaf(), jitter)):
		return "it expires soon"
	case lifetime <= enrolledLifetime && r.Lifetime > enrolledLifetime:
		return "it was only for joining"
	case r.hasOtherIssuer():
		return "the authority was replaced"
	case r.isBad(): // for example after a clock was wrong by years
		return "it is not valid"
	}
	return ""
}

// renew gets a certificate for a new key: from another member, or from this node itself if it
// is the only one, or if none answers and time is short.
func (r *Renewal) renew(ctx context.Context, reason string) error {
	key, err := newKey()
	if err != nil {
		return err
	}
	request, err := makeRequest(key)
	if err != nil {
		return err
	}
	issued, signedBy, err := r.ask(ctx, request)
	if errors.Is(err, errNoOther) || err != nil && r.isLate() {
		issued, err = signOwn(r.Self, r.Authority(), r.Lifetime, key.Public())
		signedBy = r.Self.Name
	}
	if err != nil {
		return err
	}
	if err := r.keys.renew(issued, key); err != nil {
		return err
	}
	r.Log.Info().Str("reason", reason).Str("by", signedBy).Time("expires", r.leaf().NotAfter).Msg("certificate renewed")
	return nil
}

// isLate says that this node can't wait for others to answer: its own certificate is invalid or
// about to expire, or a rotation of the authority waits for it, and there may be nobody to ask.
func (r *Renewal) isLate() bool {
	if r.isBad() || time.Until(r.leaf().NotAfter) < lifetimeOf(r.leaf())/SelfRenewalShare {
		return true
	}
	return r.hasOtherIssuer() && r.keys.isCurrent(r.Authority())
}

// isBad says that this node itself would reject its certificate.
func (r *Renewal) isBad() bool {
	_, fault := r.keys.side.verify(certificateChain(r.keys.side))
	return fault != nil
}

// hasOtherIssuer says that the certificate is not from the authority that signs now.
func (r *Renewal) hasOtherIssuer() bool {
	authority, err := ParseAuthority(r.Authority())
	return err == nil && issuedBy(r.keys.side.certificate.Load()) != HashOf(authority.Signer())
}

// errNoOther says that this node is the only member.
var errNoOther = errors.New("there is no other node to ask")

// ask asks the other members, in random order, until one issues a certificate.
func (r *Renewal) ask(ctx context.Context, request []byte) (issued *atoll.IssuedCertificate, signedBy string, err error) {
	members := r.Members()
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	err = errNoOther
	for _, member := range members {
		if member.Id == r.Self.Id {
			continue
		}
		issued, err = r.askOne(ctx, member, request)
		if err == nil {
			return issued, member.Name, nil
		}
		err = fmt.Errorf("ask node %s for a certificate: %w", member.Name, err)
	}
	return nil, "", err
}

func (r *Renewal) askOne(ctx context.Context, member *atoll.Node, request []byte) (*atoll.IssuedCertificate, error) {
	ctx, cancel := context.WithTimeout(ctx, renewalTimeout)
	defer cancel()
	conn, err := r.Conn(member.Id)
	if err != nil {
		return nil, err
	}
	answer, err := atoll.NewMembershipClient(conn).Renew(ctx, &atoll.RenewRequest{SigningRequest: request})
	if err != nil {
		return nil, err
	}
	if answer.GetIssued() == nil {
		return nil, errors.New("the answer has no certificate")
	}
	return answer.GetIssued(), nil
}

// signOwn issues this node's certificate with the authority in its own state.
func signOwn(self *atoll.Node, record *atoll.ClusterAuthority, lifetime time.Duration, key any) (*atoll.IssuedCertificate, error) {
	authority, err := ParseAuthority(record)
	if err != nil {
		return nil, err
	}
	return authority.Issue(Certified{Name: self.Name, ID: self.Id}, lifetime, key)
}

// RenewExpired signs a new certificate for a node that was stopped until its own expired, with
// the authority in its state: all nodes of a cluster may have been stopped. If that authority
// was replaced meanwhile, the other nodes reject the certificate. Without an authority it
// fails.
func (k *Keyring) RenewExpired(self *atoll.Node, record *atoll.ClusterAuthority, lifetime time.Duration, log zerolog.Logger) error {
	_, fault := k.side.verify(certificateChain(k.side))
	if fault == nil {
		return nil
	}
	key, err := newKey()
	if err != nil {
		return err
	}
	issued, err := signOwn(self, record, lifetime, key.Public())
	if err != nil {
		return fmt.Errorf("this node's certificate is no longer valid, and it can't issue a new one itself: "+
			"start it with a new join token ('atoll node token create --member NAME' on another node); it keeps its data: %w", fault)
	}
	log.Warn().Err(fault).Msg("this node's certificate is no longer valid: it signs a new one with the authority in its state")
	return k.renew(issued, key)
}

// Describe implements Credentials.
func (k *Keyring) Describe(stats *atoll.HeartbeatResponse) {
	certificate := k.side.certificate.Load()
	issuer := issuedBy(certificate)
	stats.AuthorityRevision, stats.CertificateIssuer = k.side.trust.Load().revision, issuer[:]
	stats.CertificateExpiresUnixMs = certificate.Leaf.NotAfter.UnixMilli()
	stats.CertificateIssuedUnixMs = certificate.Leaf.NotBefore.Add(certificateBackdate).UnixMilli()
}
