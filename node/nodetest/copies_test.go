package nodetest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/cluster/membership"
	"github.com/atollregistry/atoll/node/cluster/peers"
)

// copyOf returns a member, not started, on a copy of the folder of one that is stopped meanwhile.
func copyOf(t *testing.T, m *Member) *Member {
	t.Helper()
	m.Stop()
	copied := &Member{cluster: m.cluster, Config: m.Config}
	copied.Config.Data = []string{filepath.Join(t.TempDir(), "copy")}
	if err := copyFolder(m.Config.Home(), copied.Config.Home()); err != nil {
		t.Fatal(err)
	}
	return copied
}

// moveElsewhere gives a stopped member other ports.
func moveElsewhere(t *testing.T, m *Member) {
	addresses, cfg := freeAddresses(t, clusterHost(), 3), &m.Config
	cfg.Registry.Listen, cfg.Operations.Listen, cfg.Cluster.Listen, cfg.Cluster.Address = addresses[0], addresses[1], addresses[2], addresses[2]
}

// Of two processes with one identity, the one that was there keeps its place.
func TestCopyOfARunningNodeExits(t *testing.T) { nettest.Run(t, testCopyOfARunningNodeExits) }

func testCopyOfARunningNodeExits(t *testing.T) {
	needtest.Slow(t, "starts a node again and again")
	c := Start(t, 3)
	m := c.Members[2]
	for _, test := range []struct {
		name   string
		change func(copied *Member)
	}{
		{"at another address", func(copied *Member) { moveElsewhere(t, copied) }},
		{"that only the others can tell of the real one", func(copied *Member) {
			moveElsewhere(t, copied)
			c.Cut(copied, m)
		}},
		{"with the real one's address in its settings", func(copied *Member) {
			moveElsewhere(t, copied)
			copied.Config.Cluster.Address = m.Config.Cluster.Address
		}},
		{"left behind in a move", func(*Member) { moveElsewhere(t, m) }},
		{"left behind, with other settings", func(copied *Member) {
			moveElsewhere(t, m)
			copied.Config.Capacity = 1 << 30
		}},
	} {
		copied := copyOf(t, m)
		test.change(copied)
		m.Start()
		m.WaitReady()
		copied.Start()
		if err := copied.WaitEnd(); !errors.Is(err, membership.ErrCopy) || !strings.Contains(err.Error(), "node n3 answers at "+m.Config.Cluster.Address) {
			t.Fatalf("a copy %s has ended with: %v", test.name, err)
		}
		status, err := c.Leader().Status()
		if err != nil {
			t.Fatal(err)
		}
		if n3 := status.Nodes[2]; n3.Cluster != m.Config.Cluster.Address || n3.CapacityBytes == 1<<30 {
			t.Fatalf("a copy %s has changed the record: %+v", test.name, n3)
		}
	}
	push(t, c, "app", "v1", 1, m)
	c.Check()
}

// resetTo puts a copy's data in the place of a member's, which is stopped.
func resetTo(t *testing.T, m, copied *Member) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(m.Config.Home()), os.Rename(copied.Config.Home(), m.Config.Home())); err != nil {
		t.Fatal(err)
	}
}

// awaitKnown waits until a member has surely heard of another's present start, which it asks for as often as for heartbeats.
// A status asks at once, and so proves nothing about that. It is for virtual time.
func awaitKnown(c *Cluster, by, other *Member) {
	defer time.Sleep(peers.HealthyFor)
	c.Eventually(FormTimeout, by.Config.Name+" knows of the start of "+other.Config.Name, func() error {
		status, err := by.Status()
		if err != nil {
			return err
		}
		for _, n := range status.Nodes {
			if n.ID == other.Config.Name && (!n.Voter || n.AppliedIndex < status.StateIndex) {
				return fmt.Errorf("it has seen %+v", n)
			}
		}
		return nil
	})
}

// A restored node catches up by itself, and gets back the shards that it was given after its snapshot.
func TestRestoredNodeCatchesUp(t *testing.T) { nettest.Run(t, testRestoredNodeCatchesUp) }

func testRestoredNodeCatchesUp(t *testing.T) {
	c := Start(t, 3)
	m, log := c.Members[1], &filetest.Log{}
	snapshot := copyOf(t, m)
	m.Start()
	m.WaitReady()
	push(t, c, "app", "v1", 1, m)
	c.WaitWhole()
	awaitKnown(c, c.Members[0], m)
	m.Stop()
	resetTo(t, m, snapshot)
	m.Log = log
	m.Start()
	c.Eventually(FormTimeout, "the node says what has happened", func() error {
		if !log.Has("was rolled back") || !log.Has("has caught up after its rollback") {
			return errors.New("it has not")
		}
		return nil
	})
	c.Check()
}

// The snapshot is from before the node moved, so its own records don't show that the others look for it elsewhere.
func TestRestoredNodeReturnsToItsFormerAddress(t *testing.T) {
	nettest.Run(t, testRestoredNodeReturnsToItsFormerAddress)
}

func testRestoredNodeReturnsToItsFormerAddress(t *testing.T) {
	c := Start(t, 3)
	m := c.Members[2]
	snapshot, before := copyOf(t, m), m.Config
	moveElsewhere(t, m)
	m.Start()
	m.WaitReady()
	m.Stop()
	resetTo(t, m, snapshot)
	m.Config = before
	m.Start()
	m.WaitReady()
	push(t, c, "app", "v1", 1, m)
	c.Check()
}

// n2 is restored, and n1, which alone has the last push, is gone.
func TestContinueWithoutALostVoter(t *testing.T) { nettest.Run(t, testContinueWithoutALostVoter) }

func testContinueWithoutALostVoter(t *testing.T) {
	c := Start(t, 3)
	n1, n2, n3, log := c.Members[0], c.Members[1], c.Members[2], &filetest.Log{}
	snapshot := copyOf(t, n2)
	n2.Start()
	n2.WaitReady()
	_, err := n2.Call(t.Context(), cluster.Continue, cluster.ContinueInput{Without: []string{"n1"}})
	if err == nil || !strings.Contains(err.Error(), "has a leader") {
		t.Errorf("in a healthy cluster: %v", err)
	}
	push(t, c, "app", "v1", 1, n2)
	awaitKnown(c, n3, n2)
	n3.Stop()
	n1.Crash()
	n2.Crash()
	resetTo(t, n2, snapshot)
	n3.Log = log
	n2.Start()
	n3.Start()
	c.Eventually(FormTimeout, "the log names the command", func() error {
		if !log.Has("atoll cluster continue --without n1") {
			return errors.New("it does not")
		}
		return nil
	})
	_, err = n3.Call(t.Context(), cluster.Continue, cluster.ContinueInput{Without: []string{"n2"}})
	if err == nil || !strings.Contains(err.Error(), "--without n1") {
		t.Errorf("without the wrong node: %v", err)
	}
	done, err := n3.Call(t.Context(), cluster.Continue, cluster.ContinueInput{Without: []string{"n1"}})
	if err != nil || fmt.Sprint(*done) != "{[n1] [n2]}" {
		t.Fatalf("%v, %v", done, err)
	}
	n2.WaitReady()
	n1.Start() // It had nothing that the others lack.
	n1.WaitReady()
	c.Check()
}
