package systemtest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/atollregistry/atoll/cmd/atoll/dev"
	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// containerdSettings keep a daemon inside one folder.
const containerdSettings = `version = 2
root = "DIR/root"
state = "DIR/state"
imports = []
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.nri.v1.nri", "io.containerd.snapshotter.v1.aufs"]
[grpc]
  address = "DIR/socket"
[plugins."io.containerd.grpc.v1.cri"]
  stream_server_address = "127.0.0.1"
[plugins."io.containerd.grpc.v1.cri".containerd]
  snapshotter = "native"
[plugins."io.containerd.grpc.v1.cri".cni]
  conf_dir = "DIR/cni"
[plugins."io.containerd.grpc.v1.cri".registry]
  config_path = "DIR/certs.d:DIR/second.d"
`

// startUntilTheEnd runs a process until the test ends.
func startUntilTheEnd(t *testing.T, env []string, argv ...string) *os.Process {
	t.Helper()
	cmd, log := exec.CommandContext(t.Context(), argv[0], argv[1:]...), &filetest.Log{}
	cmd.Env, cmd.Stdout, cmd.Stderr = append([]string{"PATH=" + os.Getenv("PATH")}, env...), log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // It was killed.
		if text := log.String(); t.Failed() {
			t.Logf("the end of the log of %s:\n%s", argv[0], text[max(0, len(text)-4000):])
		}
	})
	return cmd.Process
}

// startContainerd returns the kubelet's interface to a daemon of the test's own, and its folder.
func startContainerd(t *testing.T, moreSettings ...string) (cri.ImageServiceClient, string) {
	t.Helper()
	needtest.Programs(t, "containerd")
	needtest.Root(t)
	dir := t.TempDir()
	settings := filepath.Join(dir, "config.toml")
	filetest.Write(t, settings, strings.ReplaceAll(containerdSettings, "DIR", dir)+strings.Join(moreSettings, ""))
	startUntilTheEnd(t, nil, "containerd", "--config", settings)
	conn, err := grpc.NewClient("unix://"+dir+"/socket", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	images := cri.NewImageServiceClient(conn)
	proctest.Eventually(t, proctest.ReadyTimeout, "containerd answers", func() bool {
		_, err := images.ListImages(t.Context(), &cri.ListImagesRequest{})
		return err == nil
	})
	return images, dir
}

func servedByEdge(t *testing.T, e dev.Edge) int {
	t.Helper()
	return int(metricAt(t, e.Operations, "atoll_edge_served_bytes_total"))
}

func signalEdge(t *testing.T, pid int, s syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, s); err != nil {
		t.Fatal(err)
	}
}

// killWhenSilent is systemd's watchdog. It begins with the first sign of life, and returns then.
func killWhenSilent(t *testing.T, notices net.Conn, p *os.Process, limit time.Duration) {
	t.Helper()
	buffer := make([]byte, 256)
	notices.SetDeadline(time.Now().Add(proctest.ReadyTimeout))
	for n, err := 0, error(nil); string(buffer[:n]) != "WATCHDOG=1"; {
		if n, err = notices.Read(buffer); err != nil {
			t.Fatalf("the edge does not feed its watchdog: %v", err)
		}
	}
	go func() {
		for err := error(nil); err == nil; _, err = notices.Read(buffer) {
			notices.SetDeadline(time.Now().Add(limit))
		}
		_ = p.Kill() // The test may have ended it.
	}()
}

// containerd is asked as by a kubelet, with the hosts.toml of 'atoll edge containerd'. The edge has TLS at first, as in the chart,
// and then plain HTTP and a watchdog, as with systemd.
func TestContainerdAndEdge(t *testing.T) {
	besideOthers(t)
	const layerBytes = 2 << 20
	images, daemon := startContainerd(t)
	c := startDev(t, t.TempDir(), "--nodes=1", "--edges=1", "--auth")
	host, e, authority := c.host(""), c.file().Edges[0], filepath.Join(c.dir, "registry", "trust", "ca.crt")
	secret := &cri.AuthConfig{Username: "admin", Password: shownPassword.FindStringSubmatch(c.out.String())[1]}
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	setenv(t, "SSL_CERT_FILE", authority)
	command(t, program(t, "crane"), "auth", "login", host, "--username", secret.Username, "--password", secret.Password)
	useEdge := func(flags ...string) {
		command(t, append([]string{program(t, "atoll"), "edge", "containerd", host, "--dir", daemon + "/certs.d", "--ca-file", authority}, flags...)...)
	}
	name := &cri.ImageSpec{Image: host + "/team/app:1"}
	push := func() pushed { return cranePush(t, host, "team/app:1", makeImage(t, layerBytes)) }
	try := func(auth *cri.AuthConfig) error {
		ctx, cancel := context.WithTimeout(t.Context(), proctest.CommandTimeout)
		defer cancel()
		_, err := images.PullImage(ctx, &cri.PullImageRequest{Image: name, Auth: auth})
		return err
	}
	pull := func(how string, want pushed) {
		t.Helper()
		began := time.Now()
		if err := try(secret); err != nil {
			t.Fatalf("pull %s: %v", how, err)
		}
		t.Logf("pull %s: %s", how, time.Since(began).Round(100*time.Millisecond))
		status, err := images.ImageStatus(t.Context(), &cri.ImageStatusRequest{Image: name})
		if !slices.Contains(status.GetImage().GetRepoDigests(), host+"/team/app@"+want.digest) {
			t.Fatalf("pull %s: containerd has %v, %v, want %s", how, status, err, want.digest)
		}
	}
	pullThroughEdge := func(how string) {
		t.Helper()
		image := push()
		command(t, program(t, "atoll"), "edge", "warm", image.name, "--group=dev", "--wait", "--data", c.dir)
		for _, auth := range []*cri.AuthConfig{nil, {Username: secret.Username, Password: "wrong"}} {
			if err := try(auth); !strings.Contains(fmt.Sprint(err), "authoriz") || servedByEdge(t, e) > 0 {
				t.Fatalf("pull %s with the secret %v: %v, and the edge has served %d bytes", how, auth, err, servedByEdge(t, e))
			}
		}
		if pull(how, image); servedByEdge(t, e) < layerBytes {
			t.Fatalf("pull %s: the edge has served only %d bytes", how, servedByEdge(t, e))
		}
	}

	useEdge("--registry=https://"+host, "--edge", e.Registry, "--edge-ca-file", authority)
	pullThroughEdge("by TLS")
	signalEdge(t, e.PID, syscall.SIGSTOP)
	pull("past a frozen edge with TLS", push())
	signalEdge(t, e.PID, syscall.SIGKILL)
	proctest.Eventually(t, proctest.ReadyTimeout, "dev reports the edge's end", func() bool { return strings.Contains(c.out.String(), "e1 has ended") })
	pull("past a dead edge", push())

	notices, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: daemon + "/notices"})
	if err != nil {
		t.Fatal(err)
	}
	defer notices.Close()
	const limit = 5 * time.Second
	plain := startUntilTheEnd(t, []string{"NOTIFY_SOCKET=" + daemon + "/notices", fmt.Sprint("WATCHDOG_USEC=", limit.Microseconds())},
		slices.DeleteFunc(e.Argv, func(flag string) bool { return strings.HasPrefix(flag, "--tls-") })...)
	proctest.Eventually(t, proctest.ReadyTimeout, "the edge is back", func() bool { return proctest.HTTPStatus(t, e.Operations+"/readyz") == http.StatusOK })
	useEdge("--edge=http://" + withoutScheme(e.Registry))
	pullThroughEdge("by plain HTTP")
	image := push()
	killWhenSilent(t, notices, plain, limit)
	signalEdge(t, plain.Pid, syscall.SIGSTOP)
	pull("past a frozen edge with a watchdog", image)
}

// 'atoll image pull' gets a model of the demo from the cluster and through an edge, with each kind of login. The edges are kept for the
// next start.
func TestDevEdgesAndPull(t *testing.T) {
	besideOthers(t)
	c, atoll := startDev(t, t.TempDir(), "--nodes=1", "--edges=2", "--demo"), program(t, "atoll")
	edges, authority := c.file().Edges, filepath.Join(c.dir, "registry", "trust", "ca.crt")
	password := filepath.Join(t.TempDir(), "password")
	filetest.Write(t, password, shownPassword.FindStringSubmatch(c.out.String())[1])
	setenv(t, "XDG_CONFIG_HOME", t.TempDir())
	const model = "private/model:7"
	command(t, atoll, "image", "copy", "ml/support-assistant:q4", model, "--data", c.dir)
	first := t.TempDir()
	command(t, atoll, "image", "pull", model, "--to", first, "--data", c.dir)
	pull := func(says string, flags ...string) {
		t.Helper()
		to := t.TempDir()
		out, err := tryCommand(t,
			append([]string{atoll, "image", "pull", c.host("") + "/" + model, "--to", to}, flags...)...)
		if !strings.Contains(out, says) {
			t.Fatalf("pull %s: %s, %v, want %q", flags, out, err, says)
		} else if err == nil {
			command(t, "diff", "-r", first, to)
		}
	}
	login := []string{"--user=admin", "--password-file", password, "--ca", authority}
	pull("iB from the cluster", login...)
	pull("iB through the edge and 0 B from the cluster", append(login, "--edge", edges[0].Registry)...)
	pull("wants a login", "--ca", authority, "--edge", edges[0].Registry)
	command(t, "sh", "-c", `"$@" < "$0"`, password, atoll, "login", c.host(""), "--username=admin", "--password-stdin", "--ca", authority)
	pull("iB through the edge and 0 B from the cluster", "--edge", edges[1].Registry)
	signalEdge(t, edges[1].PID, syscall.SIGKILL)
	pull("fetched 0 B through the edge", "--edge", edges[1].Registry)

	if c.stop(); proctest.Alive(edges[0].PID) {
		t.Error("an edge has outlived dev")
	}
	c = startDev(t, c.dir)
	if list := command(t, atoll, "edge", "list", "--json", "--data", c.dir); strings.Count(list, `"online"`) != len(edges) {
		t.Errorf("after the second start, the edges are %s", list)
	}
}
