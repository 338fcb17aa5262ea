package nodetest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// A node that joins by a token waits for a leader that is cut off before it has given the node a vote.
func TestNewNodeOutlastsItsLeadersAbsence(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		c := StartWithTokens(t, 1, nil)
		first, second := c.Members[0], c.configure(1, 2, nil)[1]
		second.Config.Cluster.CA, second.Config.Cluster.Cert, second.Config.Cluster.Key = "", "", ""
		second.Config.Join, second.Config.Token = []string{first.Config.Cluster.Address}, c.Token(1)
		c.Members = append(c.Members, second)
		second.Start()
		var status *cluster.Status
		c.Eventually(FormTimeout, "the new node knows that it is a member", func() (err error) {
			if status, err = second.Status(); err == nil && len(status.Nodes) < 2 {
				return errors.New("it does not yet")
			}
			return err
		})
		c.Isolate(first)
		if status.Nodes[0].Voter && status.Nodes[1].Voter {
			t.Fatal("the new node had its vote before the cut")
		}
		select {
		case <-second.ended():
			t.Fatalf("the new node has ended: %v", second.WaitEnd())
		case <-time.After(3 * time.Minute):
		}
		c.Rejoin(first)
		second.WaitReady()
	})
}

// The others have another list, by which they may form a cluster without this node.
func TestMinorityOfAListDoesNotServe(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		c := &Cluster{t: t}
		c.Members = c.configure(3, 3, nil)
		first := c.Members[0]
		for _, m := range c.Members[1:] {
			m.Config.Join = []string{clusterHost() + ":5100", m.Config.Cluster.Address} // They answer, but wait for another first node.
			m.Start()
			t.Cleanup(m.Stop)
		}
		first.Start()
		t.Cleanup(func() { c.Drop(first) })
		select {
		case <-first.ended():
		case <-time.After(3 * time.Minute):
			t.Fatal("the node goes on alone")
		}
		if err := first.WaitEnd(); err == nil || !strings.Contains(err.Error(), "only 1 of 3 nodes joined") {
			t.Errorf("it has ended with %v", err)
		}
	})
}
