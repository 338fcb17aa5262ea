package nodetest

import (
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

func managesUpstreamsOnPage(t *testing.T, r cachedRegistry) {
	relay := startRelay(t, func() []string { return []string{r.m.Config.Registry.Listen} })
	v := newVisitor(t, browsertest.StartFor(t), fmt.Sprintf("http://127.0.0.1:%d", relay))
	v.logIn("lea")
	v.want(200, v.open("upstreams"), "docker.io")
	v.fill("#add [name=name]", "library", "#add [name=url]", r.URL)
	v.want(400, v.press("[value=add]"), "library/own")
	v.inspect("upstreams")
	v.fill("#add [name=name]", "second")
	v.want(200, v.press("[value=add]"), "Upstream saved", "second")
	v.want(200, v.sendIn("[aria-label='Change docker.io']", "[value=save]", "ttl", "2s"),
		"is saved, but whoever may push library/own")
	if u := r.m.node.Metadata().LocalUpstream("docker.io"); u.GetTtlMs() != 2000 || u.GetPassword() != "s3cret" || u.GetCa() == "" || !u.GetDefault() {
		t.Errorf("saved as %v", u)
	}
	v.want(200, v.inRow("docker.io", "check", "image", "library/none"), "A step fails", "manifest")
	v.inspect("diagnosis")
	v.open("upstreams")
	v.want(200, v.inRow("docker.io", "remove"), "Upstream removed")
}
