package systemtest

import (
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// fillLevel6 stores what release 0.6.0 can store, and 0.5.0 can't: a report of a running image, an image that waits for its minimum
// age, a past freeze and the permission to audit. It builds on fillLevel3.
func (c *releasedCluster) fillLevel6(content *releasedContent) {
	c.t.Helper()
	content.policy += `  - {repositories: ["**"], subjects: ["group:auditors"], rights: [audit]}` + "\n"
	content.policy += `  - {repositories: ["young.example/**"], subjects: ["robot:ci"], rights: [pull]}` + "\n"
	c.operate("policy", "set", filetest.Temp(c.t, content.policy))
	c.operate("running", "report", "host17", filetest.Temp(c.t, c.nodes[0].registry+"/payments/app:good checkout\n"))
	c.operate("cluster", "freeze", "--reason=the disks are replaced")
	c.operate("cluster", "unfreeze")

	source := registrytest.New(c.t, registrytest.Options{TLS: true})
	image := source.Image("tool", "fresh", randomBytes(inlineBytes))
	c.operate("upstream", "add", "young.example", source.URL, "--ca="+filetest.Temp(c.t, source.CA), "--min-age=3d", "--min-age-mode=enforce")
	client := c.client("ci", content.secret)
	must(c.t, client.login("young.example/tool"))
	if err := client.pull("young.example/tool/manifests/fresh", image.Digest.String()); err == nil {
		c.t.Fatal("an image was served before its minimum age")
	}
	c.checkLevel6()
}

// checkLevel6 looks for the records of fillLevel6, which a backup has too. The check of the content has the policy.
func (c *releasedCluster) checkLevel6() {
	c.t.Helper()
	c.wantShown("host17 checkout", "running list payments/app")
	c.wantShown("young.example/tool", "upstream waiting")
	c.wantShown("the disks are replaced", "log")
}

// What the last release has sealed opens: the node's own keys, and a password in its metadata and in its backup.
func TestUpgradeOpensSealedSecrets(t *testing.T) {
	besideOthers(t)
	released, present := lastRelease.program(t), program(t, "atoll")
	key, backup := filepath.Join(t.TempDir(), "seal.key"), filepath.Join(t.TempDir(), "backup")
	command(t, released, "cluster", "seal", "keygen", key)
	setenv(t, "ATOLL_SEAL_KEY_FILE", key)
	c := foundCluster(t, released, 1)
	source := registrytest.New(t, registrytest.Options{TLS: true, User: "ann", Password: sourcePassword})
	source.Image("base", "one", randomBytes(inlineBytes))
	c.operate("upstream", "add", "hub.example", source.URL, "--user=ann",
		"--password-file="+filetest.Temp(t, sourcePassword), "--ca="+filetest.Temp(t, source.CA))
	c.operate("backup", "--blobs", "--to="+backup)

	c.stop(c.nodes...)
	c.startAll(present)
	c.operate("upgrade", "finish")
	c.waitLevel(newestLevel)
	restored := foundCluster(t, present, 1)
	restored.operate("cluster", "restore", "--from", backup)
	for _, cluster := range []*releasedCluster{c, restored} {
		cluster.wantShown(`"settled": true`, "cluster seal status --json")
		cluster.operate("image", "copy", "hub.example/base:one", "team/base:one") // The source wants the password.
	}
}
