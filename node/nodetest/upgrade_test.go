package nodetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/operator"
)

// TestStopCheck: a node may be stopped while the others are there, and hands leadership over first. From the moment on that another one
// is gone it may not.
func TestStopCheck(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a change of leaders")
	}
	c := Start(t, 3)
	leader := c.Leader()
	check := func(m *Member, want bool) error {
		answer, err := operator.CheckStop(t.Context(), m.Config.Home())
		if err == nil && (answer.Ready != want || want != (len(answer.Reasons) == 0)) {
			err = fmt.Errorf("check of node %s is %+v", m.Config.Name, answer)
		}
		return err
	}
	c.Eventually(20*time.Second, "the leader may be stopped", func() error { return check(leader, true) })
	c.Eventually(20*time.Second, "it does not lead any more", func() error {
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
func TestUpgradeIsHeld(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster for a few requests")
	}
	c := Start(t, 3)
	for i, held := range []bool{true, false} {
		say := operator.HoldUpgrade
		if !held {
			say = operator.ResumeUpgrade
		}
		if answer, err := say(t.Context(), c.Members[i].Config.Home()); err != nil || answer.Held != held {
			t.Errorf("node %d was told, and answers %+v, %v", i+1, answer, err)
		}
		for _, m := range c.Members {
			answer, err := operator.FetchUpgrade(t.Context(), m.Config.Home())
			if err != nil || answer.Held != held || answer.Next != 0 || len(answer.Nodes) != 3 {
				t.Errorf("node %s says %+v, %v; want held %v", m.Config.Name, answer, err, held)
			}
		}
	}
	if _, err := operator.FinishUpgrade(t.Context(), c.Members[2].Config.Home()); err != nil {
		t.Errorf("to finish what is finished: %v", err)
	}
	c.Check()
}
