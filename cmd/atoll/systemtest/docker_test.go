package systemtest

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// requireDocker skips a test without a Docker engine.
func requireDocker(t *testing.T) {
	t.Helper()
	needtest.Programs(t, "docker")
	if out, err := tryCommand(t, "docker", "version", "--format", "{{.Server.Version}}"); err != nil {
		needtest.Missing(t, "no Docker engine answers: "+out)
	}
}

// dockerImage makes an image in the Docker engine: a root file system that is
// imported, and a layer of random bytes on top. It is gone when the test ends.
func dockerImage(t *testing.T, name string, size int) (id string) {
	t.Helper()
	dir := t.TempDir()
	root := filepath.Join(dir, "root.tar")
	writeLayer(t, root, "etc-motd", 100<<10)
	base := name + "-base"
	command(t, "docker", "import", root, base)
	removeImage(t, base)
	filetest.Write(t, filepath.Join(dir, "payload"), randomBytes(size))
	dockerfile := "FROM " + base + "\nCOPY payload /payload\nCOPY Dockerfile /Dockerfile\nCMD [\"/payload\"]\n"
	filetest.Write(t, filepath.Join(dir, "Dockerfile"), dockerfile)
	filetest.Write(t, filepath.Join(dir, ".dockerignore"), "root.tar\n")
	build(t, "docker", "build", "--quiet", "--tag", name, dir)
	removeImage(t, name)
	return imageID(t, name)
}

func imageID(t *testing.T, name string) string {
	t.Helper()
	return command(t, "docker", "image", "inspect", "--format", "{{.Id}}", name)
}

// removeImage removes a name, and the image with its last name, when the test ends.
func removeImage(t *testing.T, name string) {
	t.Cleanup(func() {
		cleanup(t, "docker", "image", "rm", "--force", name)
	})
}

// cleanup runs a command after the test, whose context has ended by then.
func cleanup(t *testing.T, argv ...string) {
	t.Helper()
	if out, err := runDetached(argv...); err != nil && !strings.Contains(out, "No such image") {
		t.Errorf("%s: %v: %s", strings.Join(argv, " "), err, out)
	}
}

// repullDocker removes an image from the engine and pulls it again.
func repullDocker(t *testing.T, name, id string, pull func()) {
	t.Helper()
	command(t, "docker", "image", "rm", "--force", id)
	if _, err := tryCommand(t, "docker", "image", "inspect", name); err == nil {
		t.Fatalf("the engine still has %s, so a pull would show nothing", name)
	}
	pull()
	if got := imageID(t, name); got != id {
		t.Errorf("after the pull %s is %s, want %s", name, got, id)
	}
}

// The Docker engine pushes and pulls through the balancer and through each node.
func TestDocker(t *testing.T) {
	besideOthers(t)
	requireDocker(t)
	c := startDev(t, t.TempDir())
	var digests []string
	for _, through := range []string{"", "n1", "n2", "n3"} {
		name := c.host(through) + "/docker/app:one"
		id := dockerImage(t, name, 5<<20)
		command(t, "docker", "push", "--quiet", name)
		pull := func() { repullDocker(t, name, id, func() { command(t, "docker", "pull", "--quiet", name) }) }
		if pull(); through == "" {
			c.wantRedirected("docker", pull)
		}
		digests = append(digests, craneDigest(t, c.host(""), "docker/app:one"))
	}
	// Each push has overwritten the tag. The last one is undone, after a collection.
	command(t, program(t, "atoll"), "gc", "--skip-grace", "--spare=0s", "--data="+c.dir)
	command(t, program(t, "atoll"), "tag", "restore", "docker/app:one", "--data="+c.dir)
	if out := command(t, "docker", "pull", c.host("n2")+"/docker/app:one"); !strings.Contains(out, digests[2]) {
		t.Errorf("after the restore the engine says %s, want the third of %q", out, digests)
	}
}

// The node that the engine talks to is killed in the middle of docker push, and in
// the middle of docker pull: its own retries do. Then the same with the leader.
func TestDockerKill(t *testing.T) {
	besideOthers(t)
	requireDocker(t)
	// The bytes must come through the proxy, which sees how far a pull is.
	c := startDev(t, t.TempDir(), "--set=registry.redirect=off")
	proxy := startPacedProxy(t, c.host(""))
	for role, victims := range map[string][2]func() string{
		"partner": {func() string { return c.busy("uploads") }, func() string { return c.busy("pulls") }},
		"leader":  {c.leader, c.leader},
	} {
		t.Run(role, func(t *testing.T) {
			repository := "docker/app:" + role
			name := proxy.address + "/" + repository
			id := dockerImage(t, name, killLayer)
			killed := ""
			if _, err := proxy.during(t, killAt, func() { killed = victims[0](); c.kill(killed) }, "docker", "push", name); err != nil {
				t.Fatalf("push while %s was killed: %v", killed, err)
			}
			pushed{repository, craneDigest(t, c.host(""), repository)}.verify(t, c.host(""))
			c.restart(killed)
			repullDocker(t, name, id, func() {
				if _, err := proxy.during(t, killAt, func() { killed = victims[1](); c.kill(killed) }, "docker", "pull", name); err != nil {
					t.Fatalf("pull while %s was killed: %v", killed, err)
				}
			})
			c.restart(killed)
		})
	}
}
