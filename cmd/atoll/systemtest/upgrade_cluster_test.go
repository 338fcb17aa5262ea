package systemtest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/dev/balancer"
	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// releasedCluster is run as operators run one, each node by the program that the test
// says: clients log in, new nodes come with a join token, and a balancer goes by /readyz.
type releasedCluster struct {
	t     *testing.T
	nodes []*releasedNode
	// spare are nodes that have not been started yet.
	spare []*releasedNode
	// removed are nodes that are no members any more.
	removed []*releasedNode
	// registry is HOST:PORT of the balancer, once there is one.
	registry string
	// tokenFile has a join token that the first program made.
	tokenFile string
	// zoned puts each node into a zone of its own.
	zoned bool
}

// releasedNode is one node, whichever program runs it.
type releasedNode struct {
	name, data string
	// registry, cluster and operations are HOST:PORT.
	registry, cluster, operations string
	// program runs it, or ran it last.
	program string
	cmd     *exec.Cmd
	log     *filetest.Log
	// stderr takes the place of log, unless it is nil.
	stderr *os.File
	// ended is closed when the process is gone.
	ended chan struct{}
}

// foundCluster starts a cluster of so many nodes, and leaves room for two more.
func foundCluster(t *testing.T, program string, nodes int) *releasedCluster {
	t.Helper()
	c := planCluster(t, nodes+2)
	c.found(program, nodes)
	return c
}

// planCluster has room for so many nodes, and none yet.
func planCluster(t *testing.T, nodes int) *releasedCluster {
	t.Helper()
	dir := t.TempDir()
	port := proctest.FreePort(t)
	address := func(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port+i)) }
	c := &releasedCluster{t: t, tokenFile: filepath.Join(dir, "token")}
	for i := 1; i <= nodes; i++ {
		name := fmt.Sprintf("n%d", i)
		c.spare = append(c.spare, &releasedNode{
			name: name, data: filepath.Join(dir, name), registry: address(i), cluster: address(100 + i),
			operations: address(200 + i), log: &filetest.Log{},
		})
	}
	t.Cleanup(c.end)
	return c
}

// found starts the first nodes.
func (c *releasedCluster) found(program string, nodes int) {
	c.t.Helper()
	c.add(program, "--bootstrap")
	c.makeToken()
	for range nodes - 1 {
		c.add(program)
	}
	c.waitWell()
}

// makeToken makes the join token for the nodes that come later.
func (c *releasedCluster) makeToken() {
	c.t.Helper()
	filetest.Write(c.t, c.tokenFile, c.operate("node", "token", "create", "--uses=9"))
}

// balance starts a balancer in front of the nodes that there are.
func (c *releasedCluster) balance() {
	c.t.Helper()
	var targets []*balancer.Target
	for _, n := range c.nodes {
		targets = append(targets, &balancer.Target{Address: n.registry, Operations: "http://" + n.operations})
	}
	ctx, cancel := context.WithCancel(context.Background())
	probed := make(chan struct{})
	go func() {
		defer close(probed)
		balancer.ProbeAll(ctx, targets)
	}()
	c.t.Cleanup(func() {
		cancel()
		<-probed
	})
	proctest.Eventually(c.t, proctest.ReadyTimeout, "the balancer knows that all nodes are ready", func() bool {
		return !slices.ContainsFunc(targets, func(t *balancer.Target) bool { return t.Get() != balancer.Ready })
	})
	listener := nettest.Listen(c.t)
	c.registry = listener.Addr().String()
	ended := make(chan error, 1)
	go func() { ended <- balancer.New(targets).Run(ctx, listener) }()
	c.t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			c.t.Errorf("balancer: %v", err)
		}
	})
}

// add starts the next spare node and waits until it is ready.
func (c *releasedCluster) add(program string, flags ...string) *releasedNode {
	c.t.Helper()
	n := c.spare[0]
	c.nodes, c.spare = append(c.nodes, n), c.spare[1:]
	c.start(n, program, flags...)
	c.waitReady(n)
	return n
}

// start runs a node by a program. It must not run.
func (c *releasedCluster) start(n *releasedNode, program string, flags ...string) {
	c.t.Helper()
	argv := []string{
		"serve", "--name=" + n.name, "--data=" + n.data, "--shutdown-timeout=10s",
		"--registry-listen=" + n.registry, "--registry-url=http://" + n.registry, "--registry-plain-http",
		"--cluster-listen=" + n.cluster, "--cluster-address=" + n.cluster, "--operations-listen=" + n.operations,
	}
	if c.zoned {
		argv = append(argv, "--zone=rack-"+n.name)
	}
	if !slices.Contains(flags, "--bootstrap") {
		argv = append(argv, "--token-file="+c.tokenFile)
		for _, other := range c.nodes {
			argv = append(argv, "--join="+other.cluster)
		}
	}
	n.program, n.cmd, n.ended = program, exec.Command(program, append(argv, flags...)...), make(chan struct{})
	n.cmd.Env = environ(c.t)
	n.cmd.Stdout, n.cmd.Stderr = n.log, n.log
	if n.stderr != nil {
		n.cmd.Stderr = n.stderr
	}
	if err := n.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	go func(cmd *exec.Cmd, ended chan struct{}) {
		_ = cmd.Wait() // whoever ends it looks at how it ended
		close(ended)
	}(n.cmd, n.ended)
}

func (c *releasedCluster) waitReady(nodes ...*releasedNode) {
	c.t.Helper()
	for _, n := range nodes {
		proctest.Eventually(c.t, proctest.ReadyTimeout, "node "+n.name+" is ready", func() bool {
			select {
			case <-n.ended:
				c.t.Fatalf("node %s has ended: %s", n.name, n.cmd.ProcessState)
			default:
			}
			return proctest.HTTPStatus(c.t, "http://"+n.operations+"/readyz") == http.StatusOK
		})
	}
}

// stop is what a service manager does, and wants the node to take it well.
func (c *releasedCluster) stop(nodes ...*releasedNode) {
	c.t.Helper()
	for _, n := range nodes {
		c.signal(n, syscall.SIGTERM)
	}
	for _, n := range nodes {
		select {
		case <-n.ended:
		case <-time.After(proctest.StopTimeout):
			c.t.Fatalf("node %s has not stopped %s after SIGTERM", n.name, proctest.StopTimeout)
		}
		if code := n.cmd.ProcessState.ExitCode(); code != 0 {
			c.t.Errorf("node %s has ended with code %d", n.name, code)
		}
	}
}

// kill is kill -9.
func (c *releasedCluster) kill(nodes ...*releasedNode) {
	c.t.Helper()
	for _, n := range nodes {
		c.signal(n, syscall.SIGKILL)
	}
	for _, n := range nodes {
		<-n.ended
	}
}

func (c *releasedCluster) signal(n *releasedNode, signal os.Signal) {
	c.t.Helper()
	if err := n.cmd.Process.Signal(signal); err != nil {
		c.t.Fatalf("signal %v to node %s: %v", signal, n.name, err)
	}
}

// startAll starts all nodes by a program and waits until the cluster is well.
func (c *releasedCluster) startAll(program string) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.start(n, program)
	}
	c.waitReady(c.nodes...)
	c.waitWell()
}

// errorLine matches the error with which a program ends. Its goroutines can still log after that.
var errorLine = regexp.MustCompile(`(?m)^atoll: .*`)

// refusal starts a node that is to end by itself, and returns its error.
func (c *releasedCluster) refusal(n *releasedNode, program string) string {
	c.t.Helper()
	before := len(n.log.String())
	c.start(n, program)
	select {
	case <-n.ended:
	case <-time.After(proctest.ReadyTimeout):
		c.kill(n)
		c.t.Fatalf("node %s should refuse to run, and has not ended after %s", n.name, proctest.ReadyTimeout)
	}
	if n.cmd.ProcessState.ExitCode() == 0 {
		c.t.Errorf("node %s should refuse to run, and has ended well", n.name)
	}
	return errorLine.FindString(n.log.String()[before:])
}

// end kills what is left, and shows what the nodes have said if the test has failed.
func (c *releasedCluster) end() {
	for _, n := range slices.Concat(c.nodes, c.spare, c.removed) {
		if n.cmd == nil || n.cmd.Process == nil {
			continue
		}
		_ = n.cmd.Process.Kill() // it may have ended
		<-n.ended
		if c.t.Failed() {
			const most = 100
			said := slices.DeleteFunc(strings.Split(n.log.String(), "\n"), func(line string) bool { return strings.Contains(line, `"message":"request"`) })
			c.t.Logf("node %s, last run by %s, has said in the end, requests aside:\n%s", n.name, filepath.Base(n.program), strings.Join(said[max(0, len(said)-most):], "\n"))
		}
	}
}

// operate runs a command of the first node's program against that node, and returns what
// it prints.
func (c *releasedCluster) operate(args ...string) string {
	c.t.Helper()
	return c.operateOn(c.nodes[0], args...)
}

func (c *releasedCluster) operateOn(n *releasedNode, args ...string) string {
	c.t.Helper()
	return command(c.t, append(append([]string{n.program}, args...), "--data", n.data)...)
}

// statuses asks every node how the cluster is, as this program's atoll status does.
func (c *releasedCluster) statuses() (all []*cluster.Status, err error) {
	for _, n := range c.nodes {
		status, err := remote.Call(c.t.Context(), n.data, cluster.GetStatus, cluster.Quickly{})
		if err != nil {
			return nil, fmt.Errorf("status of %s: %w", n.name, err)
		}
		all = append(all, status)
	}
	return all, nil
}

// waitWell waits until every node says that all others vote, and that nothing is amiss:
// then any of them may be stopped.
func (c *releasedCluster) waitWell() {
	c.t.Helper()
	c.settle("every node says that the cluster is well", func(all []*cluster.Status) error {
		for _, status := range all {
			voters := 0
			for _, n := range status.Nodes {
				if n.Voter {
					voters++
				}
			}
			if status.Health != cluster.HealthOK || voters != len(c.nodes) {
				return fmt.Errorf("%s says %s with %d voters: %v", status.Node, status.Health, voters, status.Problems)
			}
		}
		return nil
	})
}

// sameState waits until all nodes are at the same log index, while no client writes, and
// fails the test if two of them differ there.
func (c *releasedCluster) sameState() {
	c.t.Helper()
	hashes := map[uint64]string{}
	c.settle("all nodes are at the same log index", func(all []*cluster.Status) error {
		behind := false
		for _, status := range all {
			if known, seen := hashes[status.StateIndex]; seen && known != status.StateHash {
				c.t.Fatalf("the nodes' states differ at log index %d: %s has %s, another %s", status.StateIndex, status.Node, status.StateHash, known)
			}
			hashes[status.StateIndex] = status.StateHash
			behind = behind || status.StateIndex != all[0].StateIndex
		}
		if behind {
			return fmt.Errorf("they are at %v", hashes)
		}
		return nil
	})
}

// settle waits until what all nodes say together is right, and tells what was wrong if
// it never is.
func (c *releasedCluster) settle(what string, judge func([]*cluster.Status) error) {
	c.t.Helper()
	deadline := time.Now().Add(proctest.ReadyTimeout)
	proctest.Eventually(c.t, proctest.ReadyTimeout, what, func() bool {
		all, err := c.statuses()
		if err == nil {
			err = judge(all)
		}
		if err != nil && time.Now().Add(time.Second).After(deadline) {
			c.t.Log(err)
		}
		return err == nil
	})
}

// leader is the node that leads, as the others say.
func (c *releasedCluster) leader() *releasedNode {
	c.t.Helper()
	var found *releasedNode
	c.settle("all nodes name the same leader", func(all []*cluster.Status) error {
		names := map[string]int{}
		for _, status := range all {
			for _, n := range status.Nodes {
				if n.Leader {
					names[n.ID]++
				}
			}
		}
		for _, n := range c.nodes {
			if names[n.name] == len(all) {
				found = n
				return nil
			}
		}
		return fmt.Errorf("they name %v", names)
	})
	return found
}
