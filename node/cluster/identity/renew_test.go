package identity

import (
	"crypto/tls"
	"errors"
	"testing"
	"time"
	"uuid"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	atoll "github.com/atollregistry/atoll/proto"
)

// All nodes renew before two thirds of the lifetime are over, and not at the same moment.
func TestRenewalDue(t *testing.T) {
	m := startMember(t)
	leaf := m.keys.TLS().certificate.Load().Leaf
	if got := lifetimeOf(leaf); got != IssuedLifetime {
		t.Fatalf("lifetime is %s", got)
	}
	begin := leaf.NotAfter.Add(-IssuedLifetime)
	latest, earliest := renewalDue(leaf, 0).Sub(begin), renewalDue(leaf, 1).Sub(begin)
	if latest.Round(time.Minute) != IssuedLifetime*2/3 || earliest >= latest || earliest < IssuedLifetime*6/10 {
		t.Errorf("renewal is due after %s to %s of %s", earliest, latest, IssuedLifetime)
	}
}

// A node that nobody answers makes itself a certificate if it can't wait: by a new
// authority, whether or not the old one is gone, and after its clock was wrong.
func TestRenewalWithoutAnAnswer(t *testing.T) {
	m := startMember(t)
	self := &atoll.Node{Id: m.folder.Identity.ID, Name: "n1"}
	if err := errors.Join(
		m.store.PutNode(t.Context(), self, ""),
		m.store.PutNode(t.Context(), &atoll.Node{Id: uuid.New().String(), Name: "n2", ClusterAddress: "127.0.0.1:1"}, ""),
	); err != nil {
		t.Fatal(err)
	}
	r := &Renewal{
		Self: self, keys: m.keys, Authority: m.store.LocalAuthority, Members: m.store.LocalNodes, Lifetime: IssuedLifetime, Log: zerolog.Nop(),
		Conn: func(string) (grpc.ClientConnInterface, error) { return nil, errors.New("nobody answers") },
	}
	if r.reason(time.Now(), 0) != "" || r.renew(t.Context(), "for nothing") == nil {
		t.Error("a node that could wait for an answer does not")
	}
	made, err := MakeAuthority(DefaultClusterName)
	if err != nil {
		t.Fatal(err)
	}
	first := m.store.LocalAuthority().GetCertificates()[0]
	changeTo := func(revision uint64, certificates ...*atoll.AuthorityCertificate) func() error {
		return func() error {
			return errors.Join(m.store.PutAuthority(t.Context(), revision, certificates), m.keys.Adopt(m.store.LocalAuthority()))
		}
	}
	for _, test := range []struct {
		name string
		does func() error
	}{
		{"both are trusted", changeTo(1, made, &atoll.AuthorityCertificate{Der: first.Der})},
		{"the old one is gone", changeTo(2, first)},
		{"its clock was wrong", func() error { return m.keys.issueLater(m.store.LocalAuthority(), 1000*time.Hour) }},
	} {
		if err := test.does(); err != nil {
			t.Fatal(err)
		}
		reason := r.reason(time.Now(), 0)
		if reason == "" {
			t.Errorf("%s: there is no reason to renew", test.name)
		}
		if err := r.renew(t.Context(), reason); err != nil {
			t.Errorf("%s: %v", test.name, err)
		}
		if r.isBad() || r.hasOtherIssuer() {
			t.Errorf("%s: the certificate is not good", test.name)
		}
	}
}

// issueLater puts a certificate in place that is not good before some time.
func (k *Keyring) issueLater(record *atoll.ClusterAuthority, after time.Duration) error {
	by, err := ParseAuthority(record)
	if err != nil {
		return err
	}
	template := certificateTemplate("n1", IssuedLifetime)
	template.NotBefore, template.NotAfter = template.NotBefore.Add(after), template.NotAfter.Add(after)
	template.URIs = nodeURIs(Certified{Cluster: DefaultClusterName, Name: "n1", ID: k.folder.Identity.ID})
	issuer := &tls.Certificate{Certificate: [][]byte{by.Signer().Raw}, Leaf: by.Signer(), PrivateKey: by.key}
	k.side.certificate.Store(certtest.Issue(template, issuer))
	return nil
}
