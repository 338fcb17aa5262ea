package identity

import (
	"testing"

	pb "google.golang.org/protobuf/proto"

	atoll "github.com/atollregistry/atoll/proto"
)

// Any node goes on with what the state says, and a stale answer takes nobody's trust back.
func TestKeyringFollowsTheState(t *testing.T) {
	m := startMember(t)
	first := m.store.LocalAuthority().GetCertificates()[0]
	made, err := MakeAuthority(DefaultClusterName)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.store.PutAuthority(t.Context(), 1, []*atoll.AuthorityCertificate{first, made}); err != nil {
		t.Fatal(err)
	}
	old := pb.Clone(m.store.LocalAuthority()).(*atoll.ClusterAuthority)
	old.Revision, old.Certificates = 1, old.Certificates[:1]
	trusts := func(want ...AuthorityHash) {
		t.Helper()
		saved, err := readCredentials(m.folder)
		if err != nil {
			t.Fatal(err)
		}
		again, err := saved.identity(m.folder)
		if err != nil {
			t.Fatal(err)
		}
		for where, identity := range map[string]*TLS{"running": m.keys.TLS(), "on disk": again} {
			trusted := identity.trust.Load()
			for _, hash := range want {
				if !trusted.has(hash) || len(trusted.authorities) != len(want) {
					t.Errorf("%s: %d authorities are trusted, revision %d, %x among them: %v", where, len(trusted.authorities), trusted.revision, hash[:4], trusted.has(hash))
				}
			}
		}
	}
	trusts(HashOfDER(first.Der))
	if err := m.keys.Adopt(m.store.LocalAuthority()); err != nil {
		t.Fatal(err)
	}
	trusts(HashOfDER(first.Der), HashOfDER(made.Der))
	if err := m.keys.Adopt(old); err != nil {
		t.Fatal(err)
	}
	trusts(HashOfDER(first.Der), HashOfDER(made.Der))

	// The new one signs.
	if err := m.store.PutAuthority(t.Context(), 2, []*atoll.AuthorityCertificate{made, {Der: first.Der}}); err != nil {
		t.Fatal(err)
	}
	self := &atoll.Node{Id: m.folder.Identity.ID, Name: "n1"}
	key, err := newKey()
	if err != nil {
		t.Fatal(err)
	}
	issued, err := signOwn(self, m.store.LocalAuthority(), IssuedLifetime, key.Public())
	if err != nil {
		t.Fatal(err)
	}
	if err := m.keys.renew(issued, key); err != nil {
		t.Fatal(err)
	}
	if issuedBy(m.keys.TLS().certificate.Load()) != HashOfDER(made.Der) {
		t.Error("the certificate is not by the new authority")
	}

	// By the old one alone, from a node that has not heard of the change, it is not taken
	// once the old one has gone.
	if err := m.store.PutAuthority(t.Context(), 3, []*atoll.AuthorityCertificate{made}); err != nil {
		t.Fatal(err)
	}
	if err := m.keys.Adopt(m.store.LocalAuthority()); err != nil {
		t.Fatal(err)
	}
	stale, err := signOwn(self, old, IssuedLifetime, key.Public())
	if err != nil {
		t.Fatal(err)
	}
	if err := m.keys.renew(stale, key); err == nil {
		t.Error("a certificate by an authority that is not trusted any more was taken")
	}
	trusts(HashOfDER(made.Der))
	// Nor one that is for another node.
	other, err := signOwn(&atoll.Node{Id: m.folder.Identity.ID, Name: "n2"}, m.store.LocalAuthority(), IssuedLifetime, key.Public())
	if err != nil {
		t.Fatal(err)
	}
	if err := m.keys.renew(other, key); err == nil {
		t.Error("another node's certificate was taken")
	}
}
