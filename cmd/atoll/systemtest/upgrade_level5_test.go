package systemtest

import (
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// fillLevel5 stores what release 0.5.0 can store, and 0.4.0 can't: an issuer, a limit for projects, a rule that spares private ones,
// and a past maintenance on the timeline.
func (c *releasedCluster) fillLevel5(content *releasedContent) {
	c.t.Helper()
	c.operate("issuer", "add", "prod", "--kubernetes", "--keys=../testdata/issuer.jwks", "--audience=registry.example.net")
	c.operate("cluster", "settings", "set", "projects.max-tags", "200000,payments=5000")
	content.policy += `  - {repositories: ["**"], subjects: ["group:auditors"], rights: [pull], spare-private: true}` + "\n"
	c.operate("policy", "set", filetest.Temp(c.t, content.policy))

	last := c.nodes[len(c.nodes)-1]
	c.operate("node", "maintenance", last.name, "--for=1h", "--force")
	proctest.Eventually(c.t, proctest.ReadyTimeout, "the timeline has the maintenance", func() bool {
		return strings.Contains(c.operate("status", "--history"), "maintenance")
	})
	c.operate("node", "maintenance", last.name, "--end")
}

// checkLevel5 looks for those records of fillLevel5 that a backup has too. The check of the content has the policy.
func (c *releasedCluster) checkLevel5() {
	c.t.Helper()
	c.wantShown("registry.example.net", "issuer show prod")
	c.wantShown("payments=5000", "cluster settings list")
}
