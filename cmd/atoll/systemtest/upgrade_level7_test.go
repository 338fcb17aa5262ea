package systemtest

import (
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// fillLevel7 stores what release 0.7.0 can store, and 0.6.0 can't: an upstream that is not watched, and a webhook for a chat.
func (c *releasedCluster) fillLevel7() {
	c.t.Helper()
	source := registrytest.New(c.t, registrytest.Options{TLS: true})
	ca := "--ca=" + filetest.Temp(c.t, source.CA)
	c.operate("upstream", "add", "unwatched.example", source.URL, ca, "--no-watch")
	c.operate("webhook", "add", "room", source.URL, ca, "--format=chat", "--actions=push", "--repositories=silent/**")
	c.checkLevel7()
}

// checkLevel7 looks for the records of fillLevel7, which a backup has too.
func (c *releasedCluster) checkLevel7() {
	c.t.Helper()
	c.wantShown(`"no_watch": true`, "upstream list --json")
	c.wantShown(`"format": "chat"`, "webhook list --json")
}

// checkUnsafeChoices expects the status to name what 0.7.0 has stored by default, and what would now be refused or kept private.
func (c *releasedCluster) checkUnsafeChoices() {
	c.t.Helper()
	c.wantShown("atoll upstream change hub.example --public-only", "status")
	c.wantShown("atoll mirror change west --publish-private=false", "status")
	c.wantShown(`"ttl": "10s"`, "upstream list --json")
	c.wantShown(`"ttl": "1d"`, "upstream list --json")
}
