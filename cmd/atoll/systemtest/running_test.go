package systemtest

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// pushService builds and pushes an image with Alpine's list of packages, and returns its name with its digest.
func pushService(t *testing.T, docker func(...string) string, name string) string {
	root := t.TempDir()
	for file, content := range map[string]string{
		"etc/os-release": "ID=alpine\nVERSION_ID=3.20.0\n", "lib/apk/db/installed": "P:musl\nV:1.2.5-r0\nA:x86_64\no:musl\n\n", "data": string(randomBytes(8 << 20)),
	} {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o755))
		must(t, os.WriteFile(filepath.Join(root, file), []byte(content), 0o600))
	}
	command(t, "tar", "-C", root, "-cf", root+".tar", ".")
	removeImage(t, docker("import", root+".tar", name))
	docker("push", name)
	return docker("inspect", "--format={{index .RepoDigests 0}}", name)
}

// loadAdvisory makes a feed of one advisory, which a version of musl fixes.
func (c *releasedCluster) loadAdvisory(day int, fixed string) {
	var archive bytes.Buffer
	records := zip.NewWriter(&archive)
	record, err := records.Create("record.json")
	must(c.t, err)
	fmt.Fprintf(record, `{"id":"CVE-2025-100%d","modified":"2025-01-0%[1]dT00:00:00Z","affected":[{"package":{"ecosystem":"Alpine:v3.20","name":"musl"},
		"ranges":[{"type":"ECOSYSTEM","events":[{"introduced":"0"},{"fixed":%q}]}]}]}`, day, fixed)
	folder := c.t.TempDir()
	must(c.t, errors.Join(records.Close(), os.Mkdir(folder+"/Alpine", 0o700), os.WriteFile(folder+"/Alpine/all.zip", archive.Bytes(), 0o600)))
	c.operate("security", "advisories", "load", folder)
}

func (c *releasedCluster) waitShown(words, line string) {
	c.t.Helper()
	waittest.For(c.t, time.Minute, "'"+line+"' says "+words, func() bool { return strings.Contains(c.operate(strings.Fields(line)...), words) })
}

func TestRunningImageOutlivesAllRules(t *testing.T) {
	besideOthers(t)
	requireDocker(t)
	atoll, folder := program(t, "atoll"), t.TempDir()
	c := planCluster(t, 3)
	c.add(atoll, "--bootstrap", "--capacity=40MiB")
	c.makeToken()
	c.add(atoll, "--capacity=40MiB")
	c.add(atoll, "--capacity=40MiB")
	c.waitWell()
	secret := c.operate("robot", "add", "host", "--push=shop/**")
	must(t, os.WriteFile(folder+"/secret", []byte(secret), 0o600))
	must(t, os.WriteFile(folder+"/policy", []byte(`{rules: [{repositories: ["shop/**"], subjects: ["robot:host"], rights: [report]}],
  retention: [{repositories: [shop/web], keep: {newest: 1}, untagged-after: 5s}]}`), 0o600))
	c.operate("policy", "set", folder+"/policy")
	c.operate("cluster", "settings", "set", "usage.uncounted",
		"robot:host") // So only the report can make an image count as used.
	c.operate("cluster", "settings", "set", "inventory", "true")
	host := c.nodes[0].registry
	docker := func(args ...string) string {
		return strings.TrimSpace(command(t, slices.Concat([]string{"docker", "--config", folder}, args)...))
	}
	report := func() {
		command(t, atoll, "running", "report", "host17", "--from=docker", "--server=http://"+host, "--username=host", "--password-file="+folder+"/secret")
	}
	start := func(image string) string { // The program waits for its input.
		id := docker("run", "-di", "--network=none", "-v", atoll+":/atoll:ro", image, "/atoll", "running", "report", "none", "-")
		t.Cleanup(func() { _ = exec.Command("docker", "rm", "-f", id).Run() })
		return id
	}
	digestIn := func(image string) string { return image[strings.Index(image, "@")+1:] }
	docker("login", "-u", "host", "-p", secret, host)
	byDigest := pushService(t, docker, host+"/shop/web:1")
	container := start(byDigest)
	byTag := digestIn(pushService(t, docker, host+"/shop/web:stable"))
	start(host + "/shop/web:stable")
	twin := digestIn(pushService(t, docker, host+"/shop/web:stable"))
	pushService(t, docker, host+"/shop/web:stable")
	report()

	c.loadAdvisory(1, "1.2.4-r0")
	c.waitShown("host17", "security find --package musl")
	c.waitShown(byDigest[len(byDigest)-64:], "security find --package musl --json")
	c.loadAdvisory(2, "1.2.5-r1")
	c.waitShown("host17: ", "log --json")
	c.wantShown("runs at host17: "+docker("inspect", "--format={{slice .Name 1}}", container), "security find CVE-2025-1002")

	for _, setting := range []string{"collect.interval 1s", "collect.grace 5s", "collect.untagged 5s", "retention.notice 1s"} {
		c.operate(strings.Fields("cluster settings set " + setting)...)
	}
	c.waitShown(twin, "image list shop/web --deleted")
	c.operate("retention", "run")
	c.operate("cluster", "gc")
	c.wantShown(byTag, "image list shop/web --untagged")
	c.operate("delete", "--yes", "shop/web@"+byTag)
	client := c.client("host", secret)
	waittest.For(t, 2*time.Minute, "the disks are full, and the twin is evicted", func() bool {
		filler := imageOf("", 2<<20)
		err := client.pushImage("shop/filler", digestOf(filler.manifest)[7:], filler)
		return statusOf(err) == http.StatusInsufficientStorage && !strings.Contains(c.operate("image", "list", "shop/web", "--deleted"), twin)
	})
	c.wantShown(byTag, "image list shop/web --deleted")
	c.wantShown(digestIn(byDigest), "image list shop/web --untagged")
	docker("rm", "-f", container)
	docker("rmi", "-f", imageID(t, byDigest))
	docker("pull", byDigest)

	report()
	waittest.For(t, time.Minute, "the image has gone with its container", func() bool {
		return !strings.Contains(c.operate("image", "list", "shop/web", "--untagged"), digestIn(byDigest))
	})
}
