package node

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	atoll "github.com/atollregistry/atoll/proto"
)

// A node that was off until its certificate expired makes itself another, with the
// authority that it knows; unless it knows none, or that it was removed.
func TestExpiredWhileOff(t *testing.T) {
	expired := func() (*membertest.Member, *parts) {
		m := membertest.Found(t, -time.Minute)
		self := &atoll.Node{Id: m.Folder.Identity.ID, Name: "n1"}
		return m, &parts{
			credentials: m.Keys,
			machine:     m.Log.Machine, lifetime: identity.IssuedLifetime,
			self: self, log: zerolog.Nop(),
		}
	}
	_, p := expired()
	if err := p.renewExpired(); err != nil {
		t.Fatal(err)
	}
	if expires := p.credentials.TLS().Expires(); time.Now().After(expires) {
		t.Errorf("after the renewal the certificate is good until %s", expires)
	}
	m, p := expired()
	if err := m.Store.PutNode(t.Context(), p.self, ""); err != nil {
		t.Fatal(err)
	}
	if err := m.Store.SetNodeState(t.Context(), p.self.Id, atoll.NodeState_NODE_STATE_REMOVED); err != nil {
		t.Fatal(err)
	}
	if err := p.renewExpired(); err == nil || !strings.Contains(err.Error(), "new join token") {
		t.Errorf("a removed node: %v", err)
	}
}
