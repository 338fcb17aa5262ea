package registryca

import (
	"context"
	"crypto/x509"
	"net"
	"strings"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func verify(leaf, ca *x509.Certificate, name string, now time.Time) error {
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	_, err := leaf.Verify(x509.VerifyOptions{DNSName: name, Roots: roots, CurrentTime: now})
	return err
}

// TestConstraints signs every name, so that the client's verification decides.
func TestConstraints(t *testing.T) {
	for _, test := range []struct{ names, node, inside, outside string }{
		{"registry.example.net", "", "registry.example.net n1.registry.example.net", "n1.example.net myregistry.example.net 10.0.0.1 ::1"},
		{"registry.example.net", "n1.registry.example.net", "n9.registry.example.net", "mail.example.net"},
		{"registry.example.net", "n1.rack.example.net", "registry.example.net n9.rack.example.net", "mail.example.net"},
		{"registry.example.net", "n1.example.net", "registry.example.net n9.example.net", "example.org"},
		{"registry", "n1", "registry n1", "n2"},
		{"registry", "n1.lan", "n2.lan", "n2"},
		{"registry", "n1.home.arpa", "n2.home.arpa", "other.arpa"},
		{"registry", "example.net", "example.net", "other.net"},
		{"registry", "n1.duckdns.org", "n1.duckdns.org", "other.duckdns.org"},
		{"10.0.0.11", "10.0.0.1", "10.0.0.11 10.0.0.1", "10.0.0.2 fd00::1 example.net"},
	} {
		now := time.Now()
		encoded, key, err := newCA(strings.Fields(test.names), strings.Fields(test.node), now)
		must(t, err)
		ca, err := x509.ParseCertificate(encoded)
		must(t, err)
		for want, names := range map[bool]string{true: test.inside, false: test.outside} {
			for name := range strings.FieldsSeq(names) {
				unbound := *ca
				unbound.PermittedDNSDomains = []string{name}
				unbound.PermittedIPRanges = []*net.IPNet{}
				permit(&unbound, name)
				issued, err := issue(&unbound, key, []string{name}, now)
				must(t, err)
				must(t, issued.Leaf.VerifyHostname(name))
				if err := verify(issued.Leaf, ca, name, now); (err == nil) != want || permits(ca, name) != want {
					t.Errorf("CA for %s and node %q: %s should be permitted: %v; the client says: %v", test.names, test.node, name, want, err)
				}
			}
		}
	}
}

type records struct {
	record *proto.RegistryCertificate
	err    error
}

func (r *records) RegistryCertificate() (*proto.RegistryCertificate, error) {
	return pb.CloneOf(r.record), nil
}

func (r *records) CatchUp(context.Context) error { return r.err }

func (r *records) PutRegistryCertificate(_ context.Context, record *proto.RegistryCertificate) error {
	r.record = record
	return nil
}

func TestRenewalNeedsNoQuorum(t *testing.T) {
	now := time.Now()
	state := &records{record: &proto.RegistryCertificate{}}
	issuer := &Issuer{Names: []string{"registry.example"}, Records: state, Members: func() []*proto.Node { return nil }, Now: func() time.Time { return now }}
	must(t, issuer.Ensure(t.Context()))
	ca := issuer.CA()
	state.err = metadata.ErrUnavailable
	for _, step := range []struct {
		passes time.Duration
		renews bool
	}{{59 * day, false}, {2 * day, true}, {400 * day, true}, {-400 * day, true}} {
		before := issuer.current.Load()
		now = now.Add(step.passes)
		must(t, issuer.Ensure(t.Context()))
		after := issuer.current.Load()
		must(t, verify(after.Leaf, ca, "registry.example", now))
		if renewed := after != before; renewed != step.renews {
			t.Errorf("renewed after %s: %v", step.passes, renewed)
		}
	}
	now = ca.NotAfter.Add(-day)
	if problems := issuer.Problems(); len(problems) != 1 {
		t.Errorf("a day before the CA expires, the status has %q", problems)
	}
}
