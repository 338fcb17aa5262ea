package systemtest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regclient/regclient"
	"github.com/regclient/regclient/config"
	"oras.land/oras-go/v2"
	"oras.land/oras-go/v2/content/oci"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/nodetest"
)

func (c *devCluster) shardFiles(id string) []string {
	files, err := filepath.Glob(filepath.Join(c.node(id).Data, "shards", "??", "*"))
	must(c.t, err)
	return files
}

// One node of three is destroyed, and every tenth shard of another has rotted. Nobody does more than add a new machine.
func TestDeadDiskAndBadSectors(t *testing.T) {
	besideOthers(t)
	const images = 30
	backups, key := filepath.Join(t.TempDir(), "backups"), filepath.Join(t.TempDir(), "key")
	must(t, os.Mkdir(backups, 0o700))
	command(t, program(t, "atoll"), "backup", "keygen", key)
	c := startDev(t, t.TempDir(), "--set=backup.to="+backups, "--set=backup.key-file="+key, "--set=backup.every=10s", "--set=cache-bytes=0")
	for i := range images {
		pushRandom(t, c.host(""), "app", byte(i), 600<<10) // Each node has a shard of such a layer.
	}
	pushed := time.Now()
	proctest.Eventually(t, proctest.CommandTimeout, "a backup has all images", func() bool {
		found := c.status().Backups
		return len(found) > 0 && found[0].Last != nil && found[0].Last.After(pushed)
	})

	c.kill("n3")
	must(t, os.RemoveAll(c.node("n3").Data))
	for i, path := range c.shardFiles("n1") {
		if i%10 == 0 {
			nodetest.FlipBit(t, path)
		}
	}
	c.restart("n3")
	proctest.Eventually(t, proctest.CommandTimeout, "the cluster has refilled layers, and is ok", func() bool {
		history, _ := tryCommand(t, program(t, "atoll"), "status", "--history", "--data="+c.dir) // It fails until the cluster is ok.
		return strings.Contains(history, "stored again (backups)") && c.status().Health == cluster.HealthOK
	})
	command(t, program(t, "atoll"), "cluster", "verify", "--data="+c.dir)
	for i := range images {
		command(t, program(t, "crane"), "pull", "--format=oci", fmt.Sprintf("%s/app:v%d", c.host("n3"), i), t.TempDir())
	}
}

// helm pushes with oras.Copy.
func TestPushingAgainHeals(t *testing.T) {
	besideOthers(t)
	c := startDev(t, t.TempDir(), "--nodes=1", "--set=cache-bytes=0")
	host, policy := c.host("n1"), filepath.Join(t.TempDir(), "policy.yaml")
	must(t, os.WriteFile(policy, []byte("rules: []\nimmutable:\n- {repositories: ['**'], tags: ['*']}\n"), 0o600))
	command(t, program(t, "atoll"), "policy", "set", policy, "--data="+c.dir)
	layoutOf := func(t *testing.T, name string) string {
		dir := t.TempDir()
		source := cranePush(t, host, name, makeImage(t, 300<<10))
		target, err := oci.New(dir)
		must(t, err)
		_, err = oras.Copy(t.Context(), orasRepository(t, host+"/"+name), source.digest, target, "v1", oras.DefaultCopyOptions)
		must(t, err)
		return dir
	}
	// Each client returns how it pushes the same image again and again.
	for client, prepare := range map[string]func(t *testing.T, name string) (push func()){
		"crane": func(t *testing.T, name string) func() {
			image := makeImage(t, 300<<10)
			return func() { cranePush(t, host, name, image) }
		},
		"oras": func(t *testing.T, name string) func() {
			source, err := oci.New(layoutOf(t, name))
			must(t, err)
			return func() {
				_, err := oras.Copy(t.Context(), source, "v1", orasRepository(t, host+"/"+name), "v1", oras.DefaultCopyOptions)
				must(t, err)
			}
		},
		"regctl": func(t *testing.T, name string) func() {
			settings := *config.HostNewName(host)
			settings.TLS = config.TLSDisabled
			r, source := regclientTest{t: t, host: host}, "ocidir://"+layoutOf(t, name)+":v1"
			return func() {
				must(t, regclient.New(regclient.WithConfigHost(settings)).ImageCopy(t.Context(), r.ref(source), r.ref(name)))
			}
		},
		"podman": func(t *testing.T, name string) func() {
			podman := containersTool(t, "podman")
			podman("load", "--quiet", "--input="+makeImage(t, 300<<10))
			podman("tag", podman("images", "--quiet", "--no-trunc"), host+"/"+name)
			return func() { podman("push", "--quiet", "--tls-verify=false", host+"/"+name) }
		},
		"docker": func(t *testing.T, name string) func() {
			requireDocker(t)
			dockerImage(t, host+"/"+name, 300<<10)
			return func() { command(t, "docker", "push", "--quiet", host+"/"+name) }
		},
	} {
		t.Run(client, func(t *testing.T) {
			push := prepare(t, client+":v1")
			push()
			image := pushed{client + ":v1", craneDigest(t, host, client+":v1")}
			for _, path := range c.shardFiles("n1") {
				nodetest.FlipBit(t, path)
			}
			if _, err := tryCommand(t, program(t, "atoll"), "cluster", "scrub", "--now", "--data="+c.dir); err == nil {
				t.Fatal("the scrub has found no damage")
			}
			proctest.Eventually(t, proctest.CommandTimeout, "the image is broken", func() bool {
				answer, _ := request(t, http.MethodHead, "http://"+host+"/v2/"+client+"/manifests/v1", nil)
				return answer.StatusCode == http.StatusNotFound
			})
			push()
			image.verify(t, host)
		})
	}
}
