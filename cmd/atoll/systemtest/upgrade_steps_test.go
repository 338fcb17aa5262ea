package systemtest

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/node/operator"
)

// replace has a node run by another program, as docs/upgrade.md says.
func (c *releasedCluster) replace(n *releasedNode, program string) {
	c.t.Helper()
	c.waitStoppable(n)
	c.stop(n)
	c.start(n, program)
	c.waitReady(n)
	c.waitWell()
}

// replaceAll has every node run by another program, one after the other, first the one that leads:
// so the others are led by the program that goes. It returns the longest wait of a client meanwhile.
func (c *releasedCluster) replaceAll(program string, load *clientLoad) (longest wait) {
	c.t.Helper()
	load.lap()
	for left := len(c.nodes) - 1; left >= 0; left-- {
		next, repeated := c.nextOther(program), load.repeated.Load()
		c.replace(next, program)
		load.pause(c.sameState)
		if left > 0 {
			c.wantNotFinal()
		}
		lap := load.lap()
		c.t.Logf("node %s is replaced; clients repeated %d steps, their longest wait was %s", next.name, load.repeated.Load()-repeated, lap)
		longest = longest.or(lap)
	}
	return longest
}

// nextOther is a node that another program runs, the leader if it is one.
func (c *releasedCluster) nextOther(program string) *releasedNode {
	c.t.Helper()
	next := c.leader()
	for _, n := range c.nodes {
		if next.program == program {
			next = n
		}
	}
	return next
}

// killLeader kills the node that leads, brings it back, and returns the longest wait of a client
// meanwhile.
func (c *releasedCluster) killLeader(load *clientLoad) wait {
	c.t.Helper()
	leader := c.leader()
	load.lap()
	load.dying.Store(true)
	func() {
		load.killing.Lock()
		defer load.killing.Unlock()
		c.kill(leader)
	}()
	load.waitServed(4 * loadClients)
	c.start(leader, leader.program)
	c.waitReady(leader)
	c.waitWell()
	load.dying.Store(false)
	return load.lap()
}

// waitStoppable waits until a node may be stopped: until it says so itself, or, if it is of the first
// release, until all is well.
func (c *releasedCluster) waitStoppable(n *releasedNode) {
	c.t.Helper()
	if n.program == releasedProgram(c.t) {
		c.waitWell()
		return
	}
	proctest.Eventually(c.t, proctest.ReadyTimeout, "node "+n.name+" says that it may be stopped", func() bool {
		_, err := tryCommand(c.t, n.program, "upgrade", "check", "--data", n.data)
		return err == nil
	})
}

// wantNotFinal wants an upgrade not to become final while a node runs the first release.
func (c *releasedCluster) wantNotFinal() {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.program == releasedProgram(c.t) {
			continue
		}
		if out, err := tryCommand(c.t, n.program, "upgrade", "finish", "--data", n.data); err == nil || !strings.Contains(out, "does not know level 2") {
			c.t.Errorf("an upgrade that not all nodes have is made final: %v: %s", err, out)
		}
	}
}

// waitLevel waits until every node says that the cluster is at a level. They learn of a new one by the log.
func (c *releasedCluster) waitLevel(level uint32) {
	c.t.Helper()
	for _, n := range c.nodes {
		proctest.Eventually(c.t, proctest.ReadyTimeout, fmt.Sprintf("node %s is at level %d", n.name, level), func() bool {
			var upgrade operator.Upgrade
			out := c.operateOn(n, "upgrade", "--json")
			if err := json.Unmarshal([]byte(out), &upgrade); err != nil || len(upgrade.Nodes) != len(c.nodes) {
				c.t.Fatalf("node %s should know %d nodes, %v: %s", n.name, len(c.nodes), err, out)
			}
			return upgrade.Level == level
		})
	}
}

// wantRefused wants a node to end by itself under a program, with these words in the last thing that it says.
func (c *releasedCluster) wantRefused(n *releasedNode, program, words string) {
	c.t.Helper()
	if said := c.refusal(n, program); !strings.Contains(said, words) {
		c.t.Errorf("node %s should say %q, and says in the end: %s", n.name, words, said)
	}
}
