package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/bench"
)

// cluster is atoll: nodes on this machine, with TLS and logins.
type cluster struct {
	setup
	at     place
	nodes  []*node
	memory memoryWatch
}

// node is one of them.
type node struct {
	// url is where clients reach it; operations where its readiness and metrics are.
	url, operations string
	argv            []string
	name, data, log string
	// logRead is how much of the log newLines has returned.
	logRead int64
	// process is nil until it is started. One that is dead is not started any more.
	process *process
	dead    bool
}

// newCluster makes the nodes' certificates, and starts nothing.
func newCluster(ctx context.Context, s setup) (*cluster, error) {
	c := &cluster{setup: s, at: place{folder: s.folder, pids: filepath.Join(s.folder, "pids")}}
	for i, h := range s.hosts {
		n, err := c.newNode(ctx, fmt.Sprintf("n%d", i+1), h)
		if err != nil {
			return nil, err
		}
		c.at.data, c.at.caches = append(c.at.data, n.data), append(c.at.caches, filepath.Join(n.data, "cache"))
		c.nodes = append(c.nodes, n)
	}
	if len(s.hosts) == 1 {
		c.nodes[0].argv = append(c.nodes[0].argv, "--bootstrap") // nobody else is there to ask for the cluster
	}
	return c, nil
}

// newNode makes the certificate and the command of a node that joins the cluster's hosts.
func (c *cluster) newNode(ctx context.Context, name string, h host) (*node, error) {
	certs, data := filepath.Join(c.folder, "certs"), filepath.Join(c.folder, h.disk, name)
	n := &node{name: name, url: h.url(), data: data, operations: "http://" + h.operations, log: filepath.Join(c.folder, name+".log")}
	n.argv = []string{
		c.program, "serve", "--name=" + name, "--data=" + data, "--registry-url=" + n.url,
		"--registry-listen=" + h.registry, "--registry-tls-cert=" + c.certFile, "--registry-tls-key=" + c.keyFile,
		"--cluster-listen=" + h.cluster, "--cluster-address=" + h.cluster,
		"--cluster-ca=" + filepath.Join(certs, name, "ca.crt"),
		"--cluster-cert=" + filepath.Join(certs, name, "node.crt"), "--cluster-key=" + filepath.Join(certs, name, "node.key"),
		"--operations-listen=" + h.operations,
		// What one row loses stays lost: the time of its turns must not decide what is measured.
		"--down-after=24h",
		// No client is left when a node is stopped, so it need not wait for them.
		"--shutdown-timeout=1s",
	}
	for _, other := range c.hosts {
		n.argv = append(n.argv, "--join="+other.cluster)
	}
	n.argv = slices.Concat(h.enter, n.argv, c.flags)
	return n, runCommand(exec.CommandContext(ctx, c.program, "cluster", "certs", "--dir="+certs, name))
}

// launch starts a node's process, and does not wait for it.
func (c *cluster) launch(n *node) error {
	started, err := c.startServer(n.log, n.argv)
	if err != nil {
		return err
	}
	n.process = started
	go c.memory.follow(started) // ends with the process
	return nil
}

func (c *cluster) place() *place { return &c.at }

// start starts all nodes that are neither running nor dead.
func (c *cluster) start(ctx context.Context) (err error) {
	_, err = os.Stat(c.nodes[0].data)
	founding := errors.Is(err, os.ErrNotExist)
	for _, n := range c.living() {
		if n.process == nil || n.process.hasEnded() {
			if err := c.launch(n); err != nil {
				return err
			}
		}
	}
	group, starting := errgroup.WithContext(ctx)
	for _, n := range c.living() {
		group.Go(func() error { return await(starting, n.process, answers(n.operations+"/readyz")) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if len(c.living()) == len(c.nodes) {
		// A node is ready before it votes, and before all others would give it shards.
		if _, err := c.choose(ctx, true); err != nil {
			return err
		}
	}
	if founding {
		if err := c.addUser(ctx); err != nil {
			return err
		}
	}
	return c.at.writePIDs(c.processes())
}

// addUser makes the clients' account.
func (c *cluster) addUser(ctx context.Context) error {
	cmd := c.onFirstNode(ctx, "user", "add", userName, "--group=admins", "--password-stdin")
	cmd.Stdin = strings.NewReader(c.password)
	return runCommand(cmd)
}

func (c *cluster) onFirstNode(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.program, append(args, "--data="+c.nodes[0].data)...)
	cmd.Env = environment(cmd.Environ())
	return cmd
}

// command runs one of atoll's commands at the first node.
func (c *cluster) command(ctx context.Context, args ...string) error {
	return errors.Join(runCommand(c.onFirstNode(ctx, args...)), ctx.Err())
}

// commandOn is command with a new file as its last argument.
func (c *cluster) commandOn(ctx context.Context, command, file string, content []byte) error {
	path := filepath.Join(c.folder, file)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return c.command(ctx, append(strings.Fields(command), path)...)
}

func (c *cluster) processes() (all []*process) {
	for _, n := range c.living() {
		if n.process != nil {
			all = append(all, n.process)
		}
	}
	return all
}

// living are the nodes that are not dead.
func (c *cluster) living() (living []*node) {
	for _, n := range c.nodes {
		if !n.dead {
			living = append(living, n)
		}
	}
	return living
}

// stop has all nodes end at once.
func (c *cluster) stop() error {
	var group errgroup.Group
	for _, n := range c.nodes {
		if n.process != nil {
			group.Go(n.process.stop)
		}
	}
	return group.Wait()
}

// killLast has the last node die, for good.
func (c *cluster) killLast() error {
	last := c.nodes[len(c.nodes)-1]
	last.dead = true
	return last.process.kill()
}

func (c *cluster) registry() bench.Registry {
	r := c.anonymous(c.at)
	r.User, r.Password = userName, c.password
	return r
}
