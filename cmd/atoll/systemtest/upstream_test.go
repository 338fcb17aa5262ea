package systemtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// sealedPrograms tells a test that it runs sealed off, and where its programs are.
const sealedPrograms = "SYSTEMTEST_SEALED_PROGRAMS"

// sealedOff runs the test again with no network but loopback, and without the sockets and settings of the machine's daemons. It
// returns true in there. Whatever the test starts ends with it.
func sealedOff(t *testing.T) bool {
	t.Helper()
	if os.Getenv(sealedPrograms) != "" {
		return true
	}
	needtest.Programs(t, "unshare", "ip")
	needtest.Root(t)
	const prepare = `ip link set lo up; for d in /run /etc/docker /var/lib/containers; do [ ! -d $d ] || mount -t tmpfs none $d; done; exec "$@"`
	cmd := exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", prepare, "sh",
		os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=10m", "-test.v")
	programs := filepath.Dir(program(t, "atoll"))
	cmd.Env = []string{sealedPrograms + "=" + programs, "PATH=" + programs + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "TESTS=all"}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Fatalf("the sealed-off test has failed or was skipped: %v:\n%s", err, out)
	}
	return false
}

// startDaemon runs a program until the test ends, and waits until a command succeeds.
func startDaemon(t *testing.T, ready []string, argv ...string) {
	t.Helper()
	cmd, out := exec.Command(argv[0], argv[1:]...), &filetest.Log{}
	cmd.Env, cmd.Stdout, cmd.Stderr = environ(t), out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		if _ = cmd.Wait(); t.Failed() {
			t.Logf("%s printed:\n%s", argv[0], out)
		}
	})
	proctest.Eventually(t, proctest.ReadyTimeout, argv[0]+" answers", func() bool {
		_, err := tryCommand(t, ready...)
		return err == nil
	})
}

// TestUpstreamsOfTheManual runs the commands of docs/upstreams.md, and real clients with its settings.
func TestUpstreamsOfTheManual(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "docker", "dockerd", "containerd", "ctr", "podman", "skopeo")
	if !sealedOff(t) {
		return
	}
	hub := registrytest.New(t, registrytest.Options{User: "ann", Password: "s3cret"})
	names := []string{"nginx", "docker", "ns", "path", "podman", "skopeo"}
	for _, name := range names {
		hub.Index("library/"+name, "latest", hub.Image("library/"+name, "", registrytest.Layer(name, 200_000)).Descriptor)
	}
	dir := t.TempDir()
	c := startDev(t, filepath.Join(dir, "atoll-data"), "--nodes=1", "--auth")
	setenv(t, "SSL_CERT_FILE", filepath.Join(c.dir, "registry", "trust", "ca.crt"))
	page := filetest.Read(t, "../../../docs/upstreams.md")
	// Unlike Docker Hub, this one has no public images, so its repositories must be named.
	here := strings.NewReplacer("https://registry-1.docker.io", hub.URL+" --repositories '**'", "registry.example.net", c.host(""))
	const prefixInURL = `[host."https://registry.example.net/v2/docker.io"]
		capabilities = ["pull", "resolve"]
		override_path = true`
	blocks := map[string][]string{}
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(here.Replace(page), -1) {
		blocks[block[1]] = append(blocks[block[1]], block[2])
	}
	for name, content := range map[string]string{
		"token": "s3cret\n", "policy.yaml": blocks["yaml"][0], "daemon.json": blocks["json"][0],
		"ns/docker.io/hosts.toml": blocks["toml"][0], "path/docker.io/hosts.toml": here.Replace(prefixInURL), "registries.conf": blocks["toml"][1],
		"containerd.toml":   "version = 2\n" + `disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]`,
		"login/config.json": `{"auths": {"https://index.docker.io/v1/": {"auth": "Ym9iOmF0IHRoZSBodWI="}}}`, // bob:at the hub
	} {
		command(t, "mkdir", "-p", filepath.Dir(filepath.Join(dir, name)))
		filetest.Write(t, filepath.Join(dir, name), content)
	}
	startDaemon(t, []string{"test", "-S", "/run/containerd/containerd.sock"}, "containerd", "--config="+dir+"/containerd.toml", "--root=/run/containerd-data")
	startDaemon(t, []string{"docker", "version"}, "dockerd", "--config-file="+dir+"/daemon.json", "--data-root=/run/docker-data",
		"--containerd=/run/containerd/containerd.sock", "--storage-driver=vfs", "--bridge=none", "--iptables=false")
	sh := func(script string) string { return command(t, "sh", "-ec", "cd "+dir+"\n"+script) }
	setenv(t, "CONTAINERS_REGISTRIES_CONF", dir+"/registries.conf")

	sh("atoll policy set policy.yaml --force") // The rule of the manual is all that it has.
	if out := sh(blocks["sh"][0]); !regexp.MustCompile(`docker.io .* ann .* ok`).MatchString(out) {
		t.Errorf("the list is:\n%s", out)
	}
	sh(`docker --config login pull docker
		ctr content fetch --hosts-dir ns docker.io/library/ns:latest
		ctr content fetch --hosts-dir path docker.io/library/path:latest
		skopeo --registries-conf registries.conf copy docker://skopeo dir:copy`)
	containersTool(t, "podman")("pull", "docker.io/library/podman")
	for _, name := range names {
		if n := hub.Count("GET /v2/library/" + name + "/(manifests|blobs)/"); n != 4 {
			t.Errorf("the upstream had %d GETs for %s, want one each for index, manifest, config and layer", n, name)
		}
	}
	sh(blocks["sh"][1])
	hub.Close()
	sh("atoll upstream change docker.io --ttl 0; docker pull podman; ctr content fetch --hosts-dir ns docker.io/library/nginx:latest")
	if out := sh(blocks["sh"][2]); !strings.Contains(out, "deleted: 6") {
		t.Errorf("remove printed:\n%s", out)
	}
}
