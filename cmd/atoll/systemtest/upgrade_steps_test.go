package systemtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// replace has a node run by another program, as docs/upgrade.md says.
func (c *releasedCluster) replace(n *releasedNode, program string, flags ...string) {
	c.t.Helper()
	c.waitStoppable(n)
	c.stop(n)
	c.start(n, program, flags...)
	c.waitReady(n)
	c.waitWell()
}

// replaceAll has every node run by another program, one after the other, first the one that leads:
// so the others are led by the program that goes. It returns the longest wait of a client meanwhile.
func (c *releasedCluster) replaceAll(program string, load *clientLoad) (longest wait) {
	c.t.Helper()
	load.lap()
	for left := range slices.Backward(c.nodes) {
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

// waitStoppable waits until a node tells this program that it may be stopped.
func (c *releasedCluster) waitStoppable(n *releasedNode) {
	c.t.Helper()
	proctest.Eventually(c.t, proctest.ReadyTimeout, "node "+n.name+" says that it may be stopped", func() bool {
		_, err := tryCommand(c.t, program(c.t, "atoll"), "upgrade", "check", "--data", n.data)
		return err == nil
	})
}

// wantNotFinal wants an upgrade not to become final while a node runs the last release.
func (c *releasedCluster) wantNotFinal() {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.program != lastRelease.program(c.t) {
			c.wantFailure(n, fmt.Sprint("does not know level ", newestLevel), "upgrade finish")
		}
	}
}

// wantFailure wants each command to fail on a node, with these words.
func (c *releasedCluster) wantFailure(n *releasedNode, words string, lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		argv := append(append([]string{n.program}, strings.Fields(line)...), "--data", n.data)
		if out, err := tryCommand(c.t, argv...); err == nil || !strings.Contains(out, words) {
			c.t.Errorf("atoll %s on node %s should fail with %q, and says: %s", line, n.name, words, out)
		}
	}
}

// finishUpgrade begins the newest level of a cluster that the last release has founded, and whose upgrade is held.
func (c *releasedCluster) finishUpgrade() {
	c.t.Helper()
	c.waitLevel(lastRelease.level)
	c.wantFailure(c.nodes[len(c.nodes)-1], "an operator holds the upgrade", "upgrade finish")
	c.operate("upgrade", "resume")
	c.operate("upgrade", "finish")
	c.waitLevel(newestLevel)
}

// waitLevel waits until every node says that the cluster is at a level. They learn of a new one by the log.
func (c *releasedCluster) waitLevel(level uint32) {
	c.t.Helper()
	for _, n := range c.nodes {
		proctest.Eventually(c.t, proctest.ReadyTimeout, fmt.Sprintf("node %s is at level %d", n.name, level), func() bool {
			var upgrade cluster.Upgrade
			out := c.operateOn(n, "upgrade", "--json")
			if err := json.Unmarshal([]byte(out), &upgrade); err != nil || len(upgrade.Nodes) != len(c.nodes) {
				c.t.Fatalf("node %s should know %d nodes, %v: %s", n.name, len(c.nodes), err, out)
			}
			return upgrade.Level == level
		})
	}
}

// wantRefused wants a node to end by itself under a program, with these words in its error.
func (c *releasedCluster) wantRefused(n *releasedNode, program, words string) {
	c.t.Helper()
	if said := c.refusal(n, program); !strings.Contains(said, words) {
		c.t.Errorf("node %s should say %q, and ends with the error %q", n.name, words, said)
	}
}
