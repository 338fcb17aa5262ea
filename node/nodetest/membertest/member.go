package membertest

import (
	"errors"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/datafolder"
	atoll "github.com/atollregistry/atoll/proto"
)

// Member is a node that has founded a cluster, with all that is needed to enrol others.
type Member struct {
	t      *testing.T
	Store  *metadata.Store
	Log    *Log
	Folder *datafolder.Folder
	Keys   *identity.Keyring
	// Address is the port at which Enroller serves. The test opens it.
	Address string
}

// Found founds a cluster. The member's certificate is valid for lifetime.
func Found(t *testing.T, lifetime time.Duration) *Member {
	t.Helper()
	m := &Member{t: t}
	m.Folder, m.Keys = m.open("n1", &identity.KeyringOpener{Bootstrap: true, Lifetime: lifetime})
	m.Store, m.Log = OpenStore(t)
	founded, err := m.Keys.PendingAuthority()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		m.Store.InitCluster(t.Context(), "the-cluster"),
		m.Store.PutAuthority(t.Context(), 0, []*atoll.AuthorityCertificate{founded}),
		m.Keys.ForgetPendingAuthority(),
	); err != nil {
		t.Fatal(err)
	}
	return m
}

// Enroller issues certificates to nodes with a join token.
func (m *Member) Enroller() *identity.Enroller {
	return identity.NewEnroller(m.Store, m.Store.ClusterID, identity.IssuedLifetime, zerolog.Nop())
}

// Enrol gets a certificate for a new node from Address.
func (m *Member) Enrol(name string) (*identity.TLS, identity.Certified) {
	m.t.Helper()
	authority, err := identity.ParseAuthority(m.Store.LocalAuthority())
	if err != nil {
		m.t.Fatal(err)
	}
	token, now := identity.NewToken(identity.HashOf(authority.Signer())), time.Now()
	record := &atoll.JoinToken{Id: token.ID, Sha256: token.Hash(), CreatedUnixMs: now.UnixMilli(), ExpiresUnixMs: now.Add(time.Hour).UnixMilli(), Uses: 1}
	if err := m.Store.PutJoinToken(m.t.Context(), record); err != nil {
		m.t.Fatal(err)
	}
	folder, keys := m.open(name, &identity.KeyringOpener{Join: []string{m.Address}, Token: func() (*identity.Token, error) { return &token, nil }})
	return keys.TLS(), identity.Certified{Cluster: identity.DefaultClusterName, Name: name, ID: folder.Identity.ID}
}

// open opens an empty data folder and gets a certificate for it.
func (m *Member) open(name string, o *identity.KeyringOpener) (*datafolder.Folder, *identity.Keyring) {
	m.t.Helper()
	folder, err := datafolder.Open(m.t.TempDir(), name)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		if err := folder.Close(); err != nil {
			m.t.Error(err)
		}
	})
	o.Folder = folder
	o.Dial = nettest.SocketsOf(m.t, name).Dial
	o.Log = zerolog.Nop()
	if o.Token == nil {
		o.Token = func() (*identity.Token, error) { return nil, nil }
	}
	keys, err := o.Open(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}
	return folder, keys
}
