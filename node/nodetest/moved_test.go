package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// Nodes come back at other addresses. They are known by their ids, and nobody but they have to be told.
func TestNodesMove(t *testing.T) { nettest.Run(t, testNodesMove) }

func testNodesMove(t *testing.T) {
	needtest.Slow(t, "starts its nodes again and again")
	c := StartWithTokens(t, 3, nil)
	recorded := func() error {
		status, err := c.Members[2].Status()
		if err != nil {
			return err
		}
		for i, n := range status.Nodes {
			if want := c.Members[i].Config.Cluster.Address; n.Cluster != want || !n.Voter {
				return fmt.Errorf("node %s is at %s, not at %s; voter: %v", n.ID, n.Cluster, want, n.Voter)
			}
		}
		return nil
	}
	c.Eventually(FormTimeout, "all nodes vote", recorded)
	for i, test := range []struct {
		name      string
		moving    int   // how many, the others go on
		addresses []int // which they take over, by who had it; nil for new ones
		join      int   // how many are named in join
	}{
		{"one", 1, nil, 3},
		{"two of three", 2, nil, 3},
		{"all, and each is told of one only", 3, nil, 1},
		{"all, in a ring", 3, []int{1, 2, 0}, 3},
		{"two change places", 2, []int{1, 0}, 3},
	} {
		t.Log("nodes that move:", test.name)
		moving := c.Members[:test.moving]
		for _, m := range moving {
			m.Stop()
		}
		addresses := freeAddresses(t, clusterHost(), len(moving))
		for i, from := range test.addresses {
			addresses[i] = moving[from].Config.Cluster.Address
		}
		for i, m := range moving {
			m.Config.Cluster.Listen, m.Config.Cluster.Address = addresses[i], addresses[i]
		}
		var join []string
		for _, m := range c.Members {
			join = append(join, m.Config.Cluster.Address)
		}
		for _, m := range moving {
			m.Config.Join, m.Config.Token, m.Config.Bootstrap = join[:test.join], "", false
			m.Start()
		}
		for _, m := range c.Members {
			m.WaitReady()
		}
		c.Eventually(FormTimeout, "the records have the new addresses", recorded)
		push(t, c, "app", fmt.Sprintf("v%d", i), uint64(i), c.Members...)
	}
	c.Check()
}

// A crash takes a node's state back to its last sync. If the node has just moved and now moves back, that state says that
// all is well, while the others look for it elsewhere.
func TestNodeMovesBackAfterACrash(t *testing.T) { nettest.Run(t, testNodeMovesBackAfterACrash) }

func testNodeMovesBackAfterACrash(t *testing.T) {
	c := Start(t, 3)
	m := c.Members[2]
	first, state, identity := m.Config.Cluster.Address, filepath.Join(m.Config.Home(), "state"), filepath.Join(m.Config.Home(), "node.json")
	awaitAnnouncing := func(want bool) (content []byte) {
		c.Eventually(FormTimeout, fmt.Sprint("node.json says announcing: ", want), func() (err error) {
			if content, err = os.ReadFile(identity); err == nil && bytes.Contains(content, []byte("announcing")) != want {
				err = errors.New(string(content))
			}
			return err
		})
		return content
	}
	m.Stop()
	synced := filepath.Join(t.TempDir(), "state")
	if err := copyFolder(state, synced); err != nil {
		t.Fatal(err)
	}

	m.Config.Cluster.Address = freeAddresses(t, clusterHost(), 1)[0]
	m.Config.Cluster.Listen = m.Config.Cluster.Address
	c.Isolate(m) // until the test has seen what it writes first
	m.Start()
	announcing := awaitAnnouncing(true)
	c.Rejoin(m)
	awaitAnnouncing(false)
	m.Stop()
	if err := errors.Join(os.RemoveAll(state), os.Rename(synced, state), os.WriteFile(identity, announcing, 0o600)); err != nil {
		t.Fatal(err)
	}

	m.Config.Cluster.Listen, m.Config.Cluster.Address = first, first
	m.Start()
	awaitAnnouncing(false)
	m.WaitReady()
	push(t, c, "app", "v1", 1, c.Members...)
	c.Check()
}

// A node that gives an address at which the others can't reach it is not let in, and both sides say so.
func TestJoiningFromNowhere(t *testing.T) { nettest.Run(t, testJoiningFromNowhere) }

func testJoiningFromNowhere(t *testing.T) {
	first := &filetest.Log{}
	c := StartWithTokens(t, 1, func(m *Member) { m.Log = first })
	addresses := freeAddresses(t, clusterHost(), 4)
	joining, log := &Member{cluster: c, Config: c.Members[0].Config}, &filetest.Log{}
	joining.Log = log
	cfg := &joining.Config
	cfg.Name, cfg.Data, cfg.Token, cfg.Bootstrap = "n2", []string{t.TempDir()}, c.Token(1), false
	cfg.Registry.Listen, cfg.Cluster.Listen, cfg.Operations.Listen = addresses[0], addresses[1], addresses[2]
	cfg.Join, cfg.Cluster.Address = []string{c.Members[0].Config.Cluster.Address}, addresses[3]
	joining.Start()
	c.Eventually(FormTimeout, "both nodes say that n2 is not where it says", func() error {
		words := "node n1 can't reach node n2 at its cluster.address " + addresses[3]
		if !first.Has(words) || !log.Has(words) || !log.Has("set cluster.address of node n2") {
			return fmt.Errorf("n1 does: %v, n2: %v", first.Has(words), log.Has(words))
		}
		return nil
	})
	joining.cancelRun()
	_ = joining.wait() // It was no member.
	cfg.Cluster.Address = cfg.Cluster.Listen
	joining.Start()
	joining.WaitReady()
	joining.Stop()
}
