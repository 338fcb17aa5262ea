package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// TestStopCheck: a node may be stopped while the others are there, and hands leadership over first. From the moment on that another one
// is gone it may not.
func TestStopCheck(t *testing.T) { nettest.Run(t, testStopCheck) }

func testStopCheck(t *testing.T) {
	c := Start(t, 3)
	leader := c.Leader()
	check := func(m *Member, want bool) error {
		answer, err := m.Call(t.Context(), cluster.CheckStop, cluster.CheckStopInput{})
		if err == nil && (answer.Ready != want || want != (len(answer.Reasons) == 0)) {
			err = fmt.Errorf("check of node %s is %+v", m.Config.Name, answer)
		}
		return err
	}
	c.Eventually(FormTimeout, "the leader may be stopped", func() error { return check(leader, true) })
	c.Eventually(FormTimeout, "it does not lead any more", func() error {
		if c.Leader() == leader {
			return errors.New("it leads")
		}
		return nil
	})
	c.Members[0].Stop()
	if err := check(c.Members[1], false); err != nil {
		t.Error(err)
	}
	c.Members[0].Start()
	c.Eventually(FormTimeout, "it may be stopped again", func() error { return check(c.Members[1], true) })
	c.Check()
}

// TestUpgradeIsHeld through any node, and shown by all at once.
func TestUpgradeIsHeld(t *testing.T) { nettest.Run(t, testUpgradeIsHeld) }

func testUpgradeIsHeld(t *testing.T) {
	c := Start(t, 3)
	for i, held := range []bool{true, false} {
		say := cluster.HoldUpgrade
		if !held {
			say = cluster.ResumeUpgrade
		}
		if answer, err := c.Members[i].Call(t.Context(), say, api.None{}); err != nil || answer.Held != held {
			t.Errorf("node %d was told, and answers %+v, %v", i+1, answer, err)
		}
		for _, m := range c.Members {
			answer, err := m.Call(t.Context(), cluster.GetUpgrade, api.None{})
			if err != nil || answer.Held != held || answer.Next != 0 || len(answer.Nodes) != 3 {
				t.Errorf("node %s says %+v, %v; want held %v", m.Config.Name, answer, err, held)
			}
		}
	}
	if _, err := c.Members[2].Call(t.Context(), cluster.FinishUpgrade, api.None{}); err != nil {
		t.Errorf("to finish what is finished: %v", err)
	}
	c.Check()
}

// A node that has come back at a new address may not be reachable for all, as long as DNS answers with the old one. The next node
// must not stop before the remaining ones reach each other.
func TestStopCheckWaitsForLinksOfOthers(t *testing.T) {
	nettest.Run(t, testStopCheckWaitsForLinksOfOthers)
}

func testStopCheckWaitsForLinksOfOthers(t *testing.T) {
	c := Start(t, 3)
	leader := c.Leader() // The others stay ready as long as they reach it.
	others := slices.DeleteFunc(slices.Clone(c.Members), func(m *Member) bool { return m == leader })
	await := func(what string, done func(*cluster.StopCheck) bool) {
		c.Eventually(FormTimeout, what, func() error {
			answer, err := leader.Call(t.Context(), cluster.CheckStop, cluster.CheckStopInput{})
			if err == nil && !done(answer) {
				err = fmt.Errorf("%+v", answer)
			}
			return err
		})
	}
	c.Cut(others[0], others[1])
	c.Eventually(FormTimeout, "the broken link is known", func() error {
		status, err := leader.Status()
		if err == nil && status.Health == cluster.HealthOK {
			err = errors.New("the status is ok")
		}
		return err
	})
	await("the check names the link", func(answer *cluster.StopCheck) bool {
		return !answer.Ready && slices.Contains(answer.Reasons, fmt.Sprintf("node %s does not reach %s", others[0].Config.Name, others[1].Config.Name))
	})
	c.Heal(others[0], others[1])
	await("the node may stop", func(answer *cluster.StopCheck) bool { return answer.Ready })
}
