package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// unreadyPods returns the names of the members that fail the readiness probe of the Helm chart.
func (c *Cluster) unreadyPods() (names []string) {
	for _, m := range c.Members {
		if m.getOK("http://"+m.Config.Operations.Listen+"/readyz?budget") != nil {
			names = append(names, m.Config.Name)
		}
	}
	return names
}

func (c *Cluster) awaitUnreadyPods(want ...string) {
	c.t.Helper()
	c.Eventually(settleTimeout, fmt.Sprintf("only the pods %q are unready", want), func() error {
		if got := c.unreadyPods(); !slices.Equal(got, want) {
			return fmt.Errorf("unready are %q", got)
		}
		return nil
	})
}

// A node on an empty volume holds the budget until its shards are rebuilt. One that is merely away leaves the others ready, so that
// its own pod can be evicted.
func TestNewVolumeHoldsTheBudget(t *testing.T) { nettest.Run(t, testNewVolumeHoldsTheBudget) }

func testNewVolumeHoldsTheBudget(t *testing.T) {
	c := Start(t, 3)
	n1, n2 := c.Members[0], c.Members[1]
	for seed := range uint64(4) {
		push(t, c, "a/image", fmt.Sprint("v", seed), seed, c.Members...)
	}
	c.awaitUnreadyPods()
	slow := cluster.ChangeRepairInput{BytesPerSecond: fmt.Sprint(1 << 20), Concurrency: "1"}
	if _, err := n2.Call(t.Context(), cluster.ChangeRepair, slow); err != nil {
		t.Fatal(err)
	}

	n1.Crash()
	c.awaitUnreadyPods("n1")
	n1.Wipe()
	n1.Start()
	heldWhileServing := false
	c.Eventually(10*settleTimeout, "the new node is ready for Kubernetes", func() error {
		err := n1.getOK("http://" + n1.Config.Operations.Listen + "/readyz?budget")
		if strings.Contains(fmt.Sprint(err), "holds the disruption budget") && !heldWhileServing {
			heldWhileServing = n1.Read(c.Acked()[0]) == nil && slices.Equal(c.unreadyPods(), []string{"n1"})
		}
		return err
	})
	if !heldWhileServing {
		t.Error("the new node never held the budget alone while it served")
	}
	status, err := n2.Status()
	if err != nil {
		t.Fatal(err)
	}
	if status.Survives == nil || status.Survives.Nodes != 1 {
		t.Errorf("the new node is ready, but the cluster survives %s: %q", status.SurvivesText, status.Problems)
	}
	c.awaitUnreadyPods()
}
