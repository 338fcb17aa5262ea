package systemtest

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// upgradeRounds is for long runs.
var upgradeRounds = flag.Int("upgrade-rounds", 1, "how often TestUpgradeNodeByNode takes an upgrade back before it stays; from 2 on, TestUpgradeFarBehind runs, too")

// busyWait is how long a client may wait for no other reason than that the machine is busy with
// other tests. What hangs is held for 10 s.
const busyWait = 8 * time.Second

// A cluster of the last release is replaced node by node by this program while clients work, taken
// back, and replaced again: no client notices more than when a node dies. Once the upgrade is final
// everything is there, also after kill -9, and the last release does not touch it. Its edges still work.
func TestUpgradeNodeByNode(t *testing.T) {
	alone(t)
	released, present := lastRelease.program(t), program(t, "atoll")
	c, content := foundRelease(t, lastRelease)
	c.balance()
	edge := c.startEdge(released, content.level3.edgeToken, "early")
	load := c.startLoad(content)
	var rolling wait
	for range *upgradeRounds {
		rolling = rolling.or(c.replaceAll(present, load)).or(c.replaceAll(released, load))
	}
	rolling = rolling.or(c.replaceAll(present, load))
	c.finishUpgrade()
	load.waitServed(4 * loadClients)
	rolling = rolling.or(load.lap())
	t.Logf("clients had %d commands done, and repeated %d steps; their longest wait was %s", load.served.Load(), load.repeated.Load(), rolling)
	killed := c.killLeader(load)
	t.Logf("when the leader was killed, it was %s", killed)
	if rolling.took > max(killed.took, busyWait) {
		t.Error("an upgrade has clients wait for longer than a leader's death does")
	}
	load.stop()

	c.sameState()
	c.kill(c.nodes...)
	c.startAll(present)
	content.finishUpload(c)
	content.checkSettings(c)
	load.check()
	content.level2.checkUpgraded(c)
	content.level3.check(c)
	c.checkLevel4()
	c.checkLevel5()
	c.checkLevel6()
	c.checkLevel7()
	c.checkUnsafeChoices()
	c.checkEdges(content, edge, c.startEdge(released, content.level3.edgeToken, "late"))

	last := c.nodes[len(c.nodes)-1]
	c.stop(last)
	c.wantRefused(last, released, lastRelease.refusal)
	c.start(last, present)
	c.waitReady(last)
	c.wantRefused(c.spare[1], released, fmt.Sprint("does not know level ", newestLevel))
	c.add(present)
	c.waitWell()
	content.check(c)
	c.sameState()
}

// All nodes of the last release are stopped, and started with this program. One of them then goes back in time, to
// before it heard that the upgrade is final, and to that release, which can't go on, and spoils nothing. An
// edge of the release works, and a backup of it goes into a new cluster.
func TestUpgradeAllAtOnce(t *testing.T) {
	besideOthers(t)
	released, present := lastRelease.program(t), program(t, "atoll")
	c, content := foundRelease(t, lastRelease)
	c.stop(c.nodes...)
	last := c.nodes[len(c.nodes)-1]
	before := last.data + "-before"
	command(t, "cp", "-a", last.data, before)
	c.startAll(present)
	content.finishUpload(c)
	c.finishUpgrade()
	content.checkSettings(c)

	// A voter must not forget what it has promised. Here nobody needs its word: the others have everything.
	c.sameState()
	c.stop(last)
	c.wantRefused(last, released, lastRelease.refusal)
	must(t, os.RemoveAll(last.data))
	must(t, os.Rename(before, last.data))
	c.wantRefused(last, released, "a newer version")
	c.start(last, present)
	c.waitReady(last)
	c.waitWell()
	content.check(c)
	c.sameState()
	c.balance()
	c.checkEdges(content, c.startEdge(released, content.level3.edgeToken, "old"))

	restored := foundCluster(t, present, 1)
	restored.waitLevel(newestLevel)
	restored.operate("cluster", "restore", "--from", content.backup)
	content.check(restored)
	content.level2.checkRestored(restored)
	content.level3.check(restored)
	c.checkLevel4()
	c.wantShown("second", "cluster keys list") // Backups leave out the standby's token.
	restored.checkLevel4()
	c.checkLevel5()
	c.wantShown("maintenance", "status --history") // Backups leave out the timeline.
	restored.checkLevel5()
	c.checkLevel6()
	restored.checkLevel6()
	c.checkLevel7()
	restored.checkLevel7()
}

// A node was away for so long that it gets a copy of the whole state, from a leader of the other
// release.
func TestUpgradeFarBehind(t *testing.T) {
	alone(t)
	if *upgradeRounds < 2 {
		t.Skip("it takes ten thousand log entries, twice: for long runs, with -upgrade-rounds")
	}
	released, present := lastRelease.program(t), program(t, "atoll")
	c, content := foundRelease(t, lastRelease)
	last := c.nodes[len(c.nodes)-1]
	for _, program := range []string{present, released} {
		c.stop(last)
		content.moveTags(c, 10000)
		before := len(last.log.String())
		c.start(last, program, "--log-level=debug")
		c.waitReady(last)
		c.waitWell()
		c.sameState()
		if !strings.Contains(last.log.String()[before:], "Installed remote snapshot") {
			t.Errorf("node %s has not got a copy of the state: the test shows nothing", last.name)
		}
		for _, n := range slices.DeleteFunc(slices.Clone(c.nodes), func(n *releasedNode) bool { return n == last || n.program == present }) {
			c.replace(n, present, "--reserve-bytes=1MiB") // It keeps the log short.
		}
	}
	content.check(c)
}
