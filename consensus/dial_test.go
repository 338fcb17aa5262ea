package consensus

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// move starts a node, which must have been killed, at another address.
func (c *cluster) move(id string) *testNode {
	c.t.Helper()
	c.nodes[id].address = newAddress
	return c.start(id)
}

// A node that died just before it was to lead holds nobody up, and does not take over when it is back.
func TestHandoverToADeadNode(t *testing.T) { nettest.Run(t, testHandoverToADeadNode) }

func testHandoverToADeadNode(t *testing.T) {
	c := form(t, 3, nil)
	leader := c.leader()
	heir := c.followers()[0]
	heir.kill()
	waittest.For(t, testTimeout, "the leader has no connection to the heir", func() bool {
		return slices.ContainsFunc(leader.Status().Members, func(m Member) bool { return m.ID == heir.id && !m.Healthy })
	})
	term := leader.raft.CurrentTerm()
	for _, server := range leader.servers() {
		if string(server.ID) == heir.id {
			if err := leader.raft.LeadershipTransferToServer(server.ID, server.Address).Error(); err == nil {
				t.Error("leadership went to a dead node")
			}
		}
	}
	c.insist(leader, "add x")
	node := c.start(heir.id)
	c.insist(node, "add x")
	c.agree()
	if now := leader.raft.CurrentTerm(); now != term || !leader.IsLeader() {
		t.Errorf("the leader of term %d was brought down: term %d", term, now)
	}
}

// What the leader began to connect to before a node moved goes on where the node is.
func TestEntriesFollowANodeThatMoves(t *testing.T) { nettest.Run(t, testEntriesFollowANodeThatMoves) }

func testEntriesFollowANodeThatMoves(t *testing.T) {
	c := form(t, 3, nil)
	moving := c.followers()[0].id
	c.nodes[moving].kill()
	for range 5 {
		c.insist(c.leader(), "add x")
	}
	began := time.Now()
	node := c.move(moving)
	c.add(moving)
	waittest.For(t, testTimeout, "the node has what was missed", func() bool { return node.machine.count("x") >= 5 })
	if took := time.Since(began); took > dialPatience*2/3 {
		t.Errorf("that took %s", took)
	}
}

// All nodes come back elsewhere: they find each other by what else is known of them, and then the
// configuration has their new addresses.
func TestAllNodesMove(t *testing.T) { nettest.Run(t, testAllNodesMove) }

func testAllNodesMove(t *testing.T) {
	var known sync.Map // address by id
	c := form(t, 3, func(cfg *Config) {
		cfg.Whereabouts = func(id, address string) []string {
			if now, ok := known.Load(id); ok {
				return []string{now.(string), address}
			}
			return []string{address}
		}
	})
	c.insist(c.leader(), "add x")
	for _, id := range c.ids() {
		c.nodes[id].kill()
	}
	for _, id := range c.ids() {
		known.Store(id, c.move(id).address)
	}
	c.insist(c.leader(), "add x")
	for _, id := range c.ids() {
		c.add(id)
	}
	known.Clear()
	for _, id := range c.ids() {
		c.nodes[id].kill()
		c.start(id)
	}
	c.insist(c.leader(), "add x")
	if count := c.leader().machine.count("x"); count < 3 {
		t.Errorf("%d commands are in the state", count)
	}
	c.agree()
}
