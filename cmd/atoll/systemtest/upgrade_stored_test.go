package systemtest

import (
	"bytes"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// lastingViews are those of upgradedViews that show the same however long ago a release was stored.
var lastingViews = map[string][]string{
	"user list":                       {"last_used"},
	"policy show":                     nil,
	"search shop":                     nil,
	"tag list " + shop:                nil,
	"tag history " + shop + ":latest": {"old_restorable_until"},
	"image list --deleted " + shop:    {"restorable_until"},
	"log --repository " + shop:        nil,
	"repository usage team/small":     nil,
}

// The data folders and the backup that each release has stored open whole. The nodes were killed before they had
// applied their last log entries, and come back at other addresses.
func TestStoredReleasesOpen(t *testing.T) {
	besideOthers(t)
	for level, version := range storedVersions {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			openStoredRelease(t, version, uint32(level+1))
		})
	}
}

func openStoredRelease(t *testing.T, version string, level uint32) {
	present := program(t, "atoll")
	c, content, unapplied := unpackRelease(t, version)
	for _, n := range c.nodes {
		state := filetest.ReadBytes(t, filepath.Join(n.data, "state", "state.db"))
		if !bytes.Contains(state, []byte(releasedRepository)) || bytes.Contains(state, []byte(unappliedTag)) {
			t.Fatalf("the state of node %s should have all but the last push", n.name)
		}
	}

	c.upgradeStopped(level, present)
	must(t, c.client("ci", content.secret).pullImage(releasedRepository, unappliedTag, unapplied))
	content.checkSettings(c)
	content.checkStored(c, level, lastingViews)
	c.operate("cluster", "verify")
	c.sameState()
	if level >= 5 {
		c.wantShown("maintenance", "status --history") // Backups leave out the timeline.
	}

	restored := foundCluster(t, present, 1)
	restored.operate("cluster", "restore", "--from", content.backup)
	content.checkStored(restored, level, map[string][]string{"tag list " + shop: nil})
}

// checkStored looks for all that neither expires nor needs another server.
func (content *releasedContent) checkStored(c *releasedCluster, level uint32, shown map[string][]string) {
	c.t.Helper()
	content.check(c)
	if level >= 2 {
		content.level2.views.check(c, shown)
		content.level2.useHistory(c)
		c.wantShown("hub.example", "upstream list")
		c.wantShown("west", "mirror list")
		c.wantShown("deploy", "webhook list")
	}
	if level >= 3 {
		content.level3.check(c)
	}
	if level >= 4 {
		c.wantShown("auth.stale-as-anonymous true", "cluster settings list")
	}
	if level >= 5 {
		c.checkLevel5()
	}
	if level >= 6 {
		c.wantShown("the disks are replaced", "log")
	}
	if level >= 7 {
		c.checkLevel7()
	}
}

// upgradeStopped starts all nodes of a cluster at a level with a program, as docs/upgrade.md says, and makes that final.
func (c *releasedCluster) upgradeStopped(level uint32, program string) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.start(n, program)
	}
	if level > 1 && level < lastRelease.level { // fillLevel2 holds the upgrade.
		c.wantOutdated()
		c.operate("upgrade", "resume")
	}
	c.waitReady(c.nodes...)
	c.waitLevel(lastRelease.level)
	c.operate("upgrade", "resume")
	proctest.Eventually(c.t, proctest.ReadyTimeout, "all nodes answer, so that the upgrade can become final", func() bool {
		_, err := tryCommand(c.t, program, "upgrade", "finish", "--data", c.nodes[0].data)
		return err == nil
	})
	c.waitLevel(newestLevel)
}

// wantOutdated wants a cluster with a quorum to serve no client, and to name its hold as the cause.
func (c *releasedCluster) wantOutdated() {
	c.t.Helper()
	first := c.nodes[0]
	proctest.Eventually(c.t, proctest.ReadyTimeout, "the status names the hold", func() bool {
		out, _ := tryCommand(c.t, first.program, "status", "--data", first.data) // It fails, since nothing is served.
		return strings.Contains(out, "serves nothing until") && strings.Contains(out, "'atoll upgrade resume'")
	})
	c.wantFailure(first, "this release serves only from level", "upgrade check")
	proctest.Eventually(c.t, proctest.ReadyTimeout, "clients are told of the upgrade", func() bool {
		_, text, _ := c.client("", "").do(http.StatusServiceUnavailable, http.MethodGet, "/v2/_catalog", nil, nil)
		return bytes.Contains(text, []byte("serves nothing until"))
	})
}
