package identity

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/rs/zerolog"

	atoll "github.com/atollregistry/atoll/proto"
)

// reopen opens the member's keys as at a start with this token, while no other node answers.
func reopen(t *testing.T, m *testMember, token *Token) (keys *Keyring, asked bool) {
	t.Helper()
	opener := &KeyringOpener{
		Folder: m.folder, Join: []string{"other:5100"},
		Token:    func() (*Token, error) { return token, nil },
		Accepted: func(context.Context, *TLS) bool { return false },
		Dial: func(context.Context, string, string) (net.Conn, error) {
			asked = true
			return nil, errors.New("nobody is there")
		},
	}
	keys, err := opener.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return keys, asked
}

// afterRotation returns the record of a new authority.
func afterRotation(t *testing.T) *atoll.ClusterAuthority {
	t.Helper()
	made, err := MakeAuthority(DefaultClusterName)
	if err != nil {
		t.Fatal(err)
	}
	return &atoll.ClusterAuthority{Revision: 4, Certificates: []*atoll.AuthorityCertificate{made}}
}

// Whoever has stolen the old authority's key could answer such a token.
func TestLeftoverTokenDoesNotUndoARotation(t *testing.T) {
	m := startMember(t)
	old := HashOfDER(m.store.LocalAuthority().GetCertificates()[0].GetDer())
	leftover, fresh := NewToken(old), NewToken(old)
	keys, _ := reopen(t, m, &leftover)
	rotated := afterRotation(t)
	if err := keys.Adopt(rotated); err != nil {
		t.Fatal(err)
	}
	self := &atoll.Node{Id: m.folder.Identity.ID, Name: m.folder.Identity.Name}
	if err := keys.RenewExpired(self, rotated, IssuedLifetime, zerolog.Nop()); err != nil {
		t.Fatal(err)
	}
	if _, asked := reopen(t, m, &leftover); asked {
		t.Error("the node has asked for a certificate with the token that it had before the rotation")
	}
	if _, asked := reopen(t, m, &fresh); !asked {
		t.Error("the node has not used a token that an operator has given it since")
	}
}

// A recovery makes the node's own state that of the cluster, with its authority.
func TestRecoveryTakesBackWhatWasGivenUp(t *testing.T) {
	m := startMember(t)
	rotated := afterRotation(t)
	lost := rotated.GetCertificates()[0].GetDer()
	saved := m.keys.saved
	saved.GivenUp = string(certificatePEM(lost))
	saved.GivenUpIn = m.folder.Identity.ClusterID
	if err := saved.write(m.folder); err != nil {
		t.Fatal(err)
	}
	adopts := func() bool {
		keys, _ := reopen(t, m, nil)
		if err := keys.Adopt(rotated); err != nil {
			t.Fatal(err)
		}
		return keys.Trusts(HashOfDER(lost))
	}
	if adopts() {
		t.Fatal("after a restart, the node trusts the authority that it has given up")
	}
	if err := m.folder.SetCluster("recovered"); err != nil {
		t.Fatal(err)
	}
	if !adopts() {
		t.Error("after a recovery, the node does not trust the authority in its state")
	}
}
