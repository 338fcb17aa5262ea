package nodetest

import (
	"errors"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// One voter of four is dead, so the others have a quorum without the removed one only once that has lost its vote.
func TestMachineThatRemovedItselfMayBeSwitchedOff(t *testing.T) {
	for name, leads := range map[string]bool{"a follower": false, "the leader": true} {
		nettest.Subtest(t, name, func(t *testing.T) {
			c := Start(t, 4)
			c.Eventually(settleTimeout, "all nodes vote", func() error {
				status, err := c.Members[0].Status()
				if err == nil &&
					slices.ContainsFunc(status.Nodes, func(n cluster.NodeStatus) bool { return !n.Voter }) {
					err = errors.New("one does not")
				}
				return err
			})
			leader := c.Leader()
			others := slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return m == leader })
			removed := others[0]
			if leads {
				removed = leader
			}
			others[1].Crash()
			removal, err := removeNode(t.Context(), removed.Config.Home(), removed.Config.Name, false)
			if err != nil || !removal.Removed {
				t.Fatalf("the removal is %+v: %v", removal, err)
			}
			removed.Crash()
			c.Eventually(settleTimeout, "the two that are left have a quorum", func() error {
				return others[2].running().Metadata().CatchUp(t.Context())
			})
		})
	}
}
