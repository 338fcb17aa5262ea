package systemtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/dev"
	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// module is where the program is.
const module = "github.com/atollregistry/atoll"

func TestMain(m *testing.M) {
	proctest.OverlapWaits()
	if *layerGB == 0 { // A measurement keeps the priority that it was given.
		giveWay()
	}
	code := m.Run()
	if err := removeBuiltPrograms(); err != nil {
		panic(err)
	}
	os.Exit(code)
}

// giveWay lowers the priority of this process and all that it starts. Its dozens of processes would starve
// the tests of other packages, whose clusters share one.
func giveWay() {
	threads, _ := os.ReadDir("/proc/self/task") // Linux has a priority for each thread.
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, 5) // The tests work without it.
	}
}

// besideOthers has a test run beside others.
func besideOthers(t *testing.T) {
	t.Helper()
	alone(t)
	t.Parallel()
}

// alone is for tests that measure how long clients wait. They run one after the other, before those that run side by side.
func alone(t *testing.T) {
	t.Helper()
	needtest.Slow(t, "runs nodes, which takes long")
	program(t, "atoll") // before the test sets any deadline
}

// environments are the variables for the commands of a test and its subtests, by the test's name.
var environments sync.Map

// setenv sets a variable for the commands and nodes that a test starts. t.Setenv would set it for all tests of the process.
func setenv(t *testing.T, name, value string) {
	t.Helper()
	before, _ := environments.Load(t.Name())
	set, _ := before.([]string)
	environments.Store(t.Name(), append(slices.Clone(set), name+"="+value))
}

// environ returns the process's variables, and those that setenv has set for a test and those that it is a part of.
func environ(t *testing.T) []string {
	all, name := os.Environ(), ""
	for part := range strings.SplitSeq(t.Name(), "/") {
		name = strings.TrimPrefix(name+"/"+part, "/")
		set, _ := environments.Load(name)
		own, _ := set.([]string)
		all = append(all, own...)
	}
	return all
}

// buildOnce builds programs of this module for all tests of the run.
type buildOnce struct {
	once sync.Once
	dir  string
	err  error
}

// builtPrograms is shared by the tests of one run; TestMain removes its folder.
var builtPrograms buildOnce

// program returns the path of atoll, or of crane at the version in go.mod. The first call builds them.
func program(t *testing.T, name string) string {
	t.Helper()
	if dir := os.Getenv(sealedPrograms); dir != "" {
		return filepath.Join(dir, name)
	}
	b := &builtPrograms
	b.once.Do(func() {
		if b.dir, b.err = os.MkdirTemp("", "atoll-programs-"); b.err != nil {
			return
		}
		for _, pkg := range []string{module + "/cmd/atoll", "github.com/google/go-containerregistry/cmd/crane"} {
			build := exec.Command("go", "build", "-trimpath", "-ldflags=-w", "-o", b.dir, pkg)
			build.Env = append(os.Environ(), "CGO_ENABLED=0")
			if out, err := build.CombinedOutput(); err != nil {
				b.err = fmt.Errorf("build %s: %w: %s", pkg, err, out)
				return
			}
		}
	})
	if b.err != nil {
		t.Fatal(b.err)
	}
	return filepath.Join(b.dir, name)
}

// build runs a command that builds something. It has no deadline: how long it takes depends on what is cached.
func build(t *testing.T, argv ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = append(environ(t), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v:\n%s", strings.Join(argv, " "), err, out)
	}
}

// command runs a client and returns what it prints. It fails the test if the
// client fails.
func command(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := tryCommand(t, argv...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func tryCommand(t *testing.T, argv ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), proctest.CommandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = environ(t)
	var out bytes.Buffer
	all := &filetest.Log{}
	cmd.Stdout = io.MultiWriter(&out, all)
	cmd.Stderr = all
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return all.String(), fmt.Errorf("%s: %w after %s:\n%s", strings.Join(argv, " "), err, time.Since(began).Round(time.Millisecond), all.String())
	}
	return strings.TrimSpace(out.String()), nil
}

// devCluster is a running atoll dev.
type devCluster struct {
	t      *testing.T
	dir    string
	port   int
	cmd    *exec.Cmd
	out    *filetest.Log
	done   chan struct{}
	byHand map[string]handStarted
}

// startDev starts a cluster in dir and waits until it says that it is ready.
func startDev(t *testing.T, dir string, args ...string) *devCluster {
	t.Helper()
	return startDevOf(t, program(t, "atoll"), os.Environ(), dir, args...)
}

// startDevOf is startDev with another build of atoll, and the environment for its nodes.
func startDevOf(t *testing.T, program string, env []string, dir string, args ...string) *devCluster {
	t.Helper()
	c := &devCluster{t: t, dir: dir, port: devPort(t, dir), out: &filetest.Log{}, done: make(chan struct{}),
		byHand: map[string]handStarted{}}
	args = append([]string{"dev", "--data=" + dir, "--listen=127.0.0.1:" + strconv.Itoa(c.port)}, args...)
	c.cmd = exec.Command(program, args...)
	c.cmd.Env = env
	c.cmd.Stdout, c.cmd.Stderr = c.out, c.out
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = c.cmd.Wait() // stop looks at how it ended
		close(c.done)
	}()
	t.Cleanup(func() {
		if c.running() {
			_ = c.cmd.Process.Kill() // its children go with it
			<-c.done
		}
		for _, h := range c.byHand {
			_ = h.cmd.Process.Kill()
			_ = h.cmd.Wait()
		}
		if t.Failed() {
			c.dump()
		}
	})
	proctest.Eventually(t, proctest.ReadyTimeout, "the cluster is ready", func() bool {
		if !c.running() {
			t.Fatalf("dev has ended: %s", c.out)
		}
		out := c.out.String()
		// What people are told comes after it.
		return strings.Contains(out, "the cluster is ready") && (slices.Contains(args, "--json") || strings.Contains(out, "Ctrl-C stops the cluster."))
	})
	return c
}

// devPort is the port of the cluster in dir, or a free one for a new cluster. The
// ports of a killed process may stay busy for a moment.
func devPort(t *testing.T, dir string) int {
	t.Helper()
	last, err := dev.ReadFile(dir)
	if err != nil {
		t.Fatal(err)
	}
	if last.Registry == "" {
		return proctest.FreePort(t)
	}
	host := withoutScheme(last.Registry)
	addresses := []string{host}
	for _, n := range last.Nodes {
		addresses = append(addresses, withoutScheme(n.Registry), n.Cluster, withoutScheme(n.Operations))
	}
	proctest.Eventually(t, proctest.ReadyTimeout, "the ports of the last start are free", func() bool {
		return !slices.ContainsFunc(addresses, func(address string) bool {
			listener, err := net.Listen("tcp", address)
			if err == nil {
				err = listener.Close()
			}
			return err != nil
		})
	})
	_, port, err := net.SplitHostPort(host)
	if err != nil {
		t.Fatal(err)
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	return number
}

// dump shows what dev and its nodes have said.
func (c *devCluster) dump() {
	c.t.Logf("dev printed:\n%s", c.out)
	for id, h := range c.byHand {
		c.t.Logf("node %s, started by hand, printed:\n%s", id, h.log)
	}
	logs, _ := filepath.Glob(filepath.Join(c.dir, "n*", "log"))
	for _, path := range logs {
		content, _ := os.ReadFile(path)
		const most = 12 << 10
		c.t.Logf("end of %s:\n%s", path, content[max(0, len(content)-most):])
	}
}

func (c *devCluster) running() bool {
	select {
	case <-c.done:
		return false
	default:
		return true
	}
}

// stop is Ctrl-C. Everything must be gone in time.
func (c *devCluster) stop() {
	c.t.Helper()
	nodes := c.file().Nodes
	if err := c.cmd.Process.Signal(os.Interrupt); err != nil {
		c.t.Fatal(err)
	}
	select {
	case <-c.done:
	case <-time.After(proctest.StopTimeout):
		c.t.Fatalf("dev has not stopped %s after Ctrl-C:\n%s", proctest.StopTimeout, c.out)
	}
	if code := c.cmd.ProcessState.ExitCode(); code != 0 {
		c.t.Errorf("dev has ended with code %d:\n%s", code, c.out)
	}
	for _, n := range nodes {
		if proctest.Alive(n.PID) {
			c.t.Errorf("node %s, process %d, has outlived dev", n.ID, n.PID)
		}
	}
}

// file reads dev.json.
func (c *devCluster) file() dev.File {
	c.t.Helper()
	content := filetest.ReadBytes(c.t, filepath.Join(c.dir, dev.FileName))
	var file dev.File
	if err := json.Unmarshal(content, &file); err != nil {
		c.t.Fatalf("dev.json: %v: %s", err, content)
	}
	return file
}

func (c *devCluster) node(id string) dev.Node {
	c.t.Helper()
	nodes := c.file().Nodes
	i := slices.IndexFunc(nodes, func(n dev.Node) bool { return n.ID == id })
	if i < 0 {
		c.t.Fatalf("dev.json has no node %s", id)
	}
	return nodes[i]
}

// host is HOST:PORT of the balancer, or of a node.
func (c *devCluster) host(id string) string {
	c.t.Helper()
	if id == "" {
		return withoutScheme(c.file().Registry)
	}
	return withoutScheme(c.node(id).Registry)
}

func withoutScheme(url string) string {
	return strings.TrimPrefix(strings.TrimPrefix(url, "http://"), "https://")
}

// kill is kill -9 of one node.
func (c *devCluster) kill(id string) {
	c.t.Helper()
	pid := c.node(id).PID
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		c.t.Fatalf("kill -9 of node %s, process %d: %v", id, pid, err)
	}
	proctest.Eventually(c.t, proctest.ReadyTimeout, fmt.Sprintf("node %s, process %d, is gone", id, pid), func() bool { return !proctest.Alive(pid) })
	if h, ok := c.byHand[id]; ok && h.cmd.Process.Pid == pid {
		_ = h.cmd.Wait() // it was killed
	}
}

// restart runs a killed node's argv, as dev.json says, and waits until dev has
// seen it and it is ready.
func (c *devCluster) restart(id string) {
	c.t.Helper()
	c.startByHand(id)
	c.waitBack(id)
}

// restartAll brings back a cluster whose nodes are all dead.
func (c *devCluster) restartAll() {
	c.t.Helper()
	nodes := c.file().Nodes
	for _, n := range nodes {
		c.startByHand(n.ID)
	}
	for _, n := range nodes {
		c.waitBack(n.ID)
	}
}

// handStarted is a node that the test has started by its argv.
type handStarted struct {
	cmd *exec.Cmd
	log *filetest.Log
}

// startByHand runs a node's argv, through a wrapper that becomes the node, if one is given.
func (c *devCluster) startByHand(id string, wrapper ...string) {
	c.t.Helper()
	argv := slices.Concat(wrapper, c.node(id).Argv)
	h := handStarted{cmd: exec.Command(argv[0], argv[1:]...), log: &filetest.Log{}}
	h.cmd.Env = c.cmd.Env
	h.cmd.Stdout, h.cmd.Stderr = h.log, h.log
	if err := h.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.byHand[id] = h
}

// waitBack waits until dev has seen the new process and the node is ready.
func (c *devCluster) waitBack(id string) {
	c.t.Helper()
	n, log, pid := c.node(id), c.byHand[id].log, c.byHand[id].cmd.Process.Pid
	deadline := time.Now().Add(proctest.ReadyTimeout)
	proctest.Eventually(c.t, proctest.ReadyTimeout, fmt.Sprintf("node %s is back as process %d", id, pid), func() bool {
		back := c.node(id).PID == pid && proctest.HTTPStatus(c.t, n.Operations+"/readyz") == http.StatusOK
		if !back && time.Now().Add(time.Second).After(deadline) {
			c.t.Logf("node %s says:\n%s", id, log)
		}
		return back
	})
}

// leader names the node that leads.
func (c *devCluster) leader() string {
	c.t.Helper()
	leader := ""
	proctest.Eventually(c.t, proctest.ReadyTimeout, "there is a leader", func() bool {
		for _, n := range c.status().Nodes {
			if n.Leader {
				leader = n.ID
			}
		}
		return leader != ""
	})
	return leader
}

// status is atoll status --json.
func (c *devCluster) status() cluster.Status {
	c.t.Helper()
	var status cluster.Status
	out := command(c.t, program(c.t, "atoll"), "status", "--json", "--data="+c.dir)
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		c.t.Fatalf("status prints %q: %v", out, err)
	}
	return status
}

// waitHealthy waits until all nodes are there and all blobs whole.
func (c *devCluster) waitHealthy() {
	c.t.Helper()
	var last cluster.Status
	deadline := time.Now().Add(proctest.ReadyTimeout)
	proctest.Eventually(c.t, proctest.ReadyTimeout, "the cluster is healthy", func() bool {
		last = c.status()
		healthy := !slices.ContainsFunc(last.Nodes, func(n cluster.NodeStatus) bool { return n.State != "active" })
		if !healthy && time.Now().Add(time.Second).After(deadline) {
			c.t.Logf("status is %+v", last)
		}
		return healthy
	})
}

// request does one HTTP request and returns the answer with its body read.
func request(t *testing.T, method, url string, body []byte) (*http.Response, []byte) {
	t.Helper()
	client := &http.Client{Timeout: proctest.CommandTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	answer := requesttest.Do(t, client, requesttest.New(t, method, url, bytes.NewReader(body)))
	return answer.Response, []byte(answer.Text)
}

// removeBuiltPrograms ends what program began.
func removeBuiltPrograms() error {
	if builtPrograms.dir == "" {
		return nil
	}
	if err := os.RemoveAll(builtPrograms.dir); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
