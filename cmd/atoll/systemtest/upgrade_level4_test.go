package systemtest

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// fillLevel4 stores what release 0.4.0 can store, and 0.3.0 can't: an exception for a package, a group of edges with an earlier key,
// a standby's token and a setting. It builds on fillLevel3.
func (c *releasedCluster) fillLevel4() {
	c.t.Helper()
	c.operate("gate", "except", "payments/**", "--package=openssh", "--ttl=30d", "--reason=no image runs sshd")
	c.operate("edge", "group", "rotate", "gpu")
	c.operate("standby", "token", "--name=second")
	c.operate("cluster", "settings", "set", "auth.stale-as-anonymous", "true")
}

// checkLevel4 looks for those records of fillLevel4 that a backup has too. checkEdges uses the group's keys.
func (c *releasedCluster) checkLevel4() {
	c.t.Helper()
	c.wantShown("openssh", "gate list")
	c.wantShown("auth.stale-as-anonymous true", "cluster settings list")
}

// wantShown wants a command to print these words, with any spaces between them.
func (c *releasedCluster) wantShown(words, line string) {
	c.t.Helper()
	shown := c.operate(strings.Fields(line)...)
	if !strings.Contains(strings.Join(strings.Fields(shown), " "), words) {
		c.t.Errorf("atoll %s should show %q, and shows:\n%s", line, words, shown)
	}
}

// The upgrade of a primary waits for a standby that would misread its records, until that one is upgraded too.
func TestUpgradeWaitsForAnOlderStandby(t *testing.T) {
	besideOthers(t)
	released, present := lastRelease.program(t), program(t, "atoll")
	primary := foundCluster(t, released, 1)
	standby := primary.startStandby(released, "second")
	primary.stop(primary.nodes...)
	primary.startAll(present)
	standby.awaitPrimary()
	primary.wantFailure(primary.nodes[0], "a standby has a lower level", "upgrade finish")

	standby.stop(standby.nodes...)
	standby.startAll(present)
	standby.operate("upgrade", "finish")
	standby.waitLevel(newestLevel)
	standby.awaitPrimary()
	primary.stop(primary.nodes...) // Otherwise it remembers the lower level for a minute.
	primary.startAll(present)
	standby.awaitPrimary()
	primary.operate("upgrade", "finish")
	primary.waitLevel(newestLevel)
	standby.awaitPrimary()
}

// startStandby founds a cluster of one node that follows this one, and waits for its first copy.
func (c *releasedCluster) startStandby(program, name string) *releasedCluster {
	c.t.Helper()
	token := filetest.Temp(c.t, c.operate("standby", "token", "--name="+name))
	standby := foundCluster(c.t, program, 1)
	standby.operate("standby", "follow", "http://"+c.nodes[0].registry, "--token-file="+token)
	standby.awaitPrimary()
	return standby
}

// awaitPrimary waits until a standby has all that its primary has acknowledged.
func (c *releasedCluster) awaitPrimary() {
	c.t.Helper()
	c.operate("standby", "status", "--wait=2m")
}
