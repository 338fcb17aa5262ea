// Package cluster runs a cluster of real processes that can be killed, paused, cut off and damaged, on disks of their own. It
// knows atoll only by its command line, ports and files.
package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/jepsen/registry"
)

// A node listens for the others at PeerPort, and for clients at ClientPort.
const (
	PeerPort   = 5100
	ClientPort = 5000
)

var clusterPort = strconv.Itoa(PeerPort)

const (
	registryPort   = "5000"
	operationsPort = "5200"
	// folders is the number of a node's data folders: one with the metadata, and one with shards only. In the latter, no log's
	// fsyncs make other files durable, too.
	folders = 2
	// FormTimeout is the time for a new cluster to get ready.
	FormTimeout = 60 * time.Second
	// pollInterval is the pause between two checks of a condition, which may start processes.
	pollInterval = 250 * time.Millisecond
)

// Host is where a node runs: an address, and perhaps a network of its own.
type Host interface {
	// Address is the IP address of the host.
	Address() string
	// Do calls f so that processes that it starts run on the host.
	Do(f func() error) error
	// DialContext connects from the host.
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// Config describes the cluster to run.
type Config struct {
	// Program is the path of atoll. SetProgram overrides it for a node.
	Program string
	// Started, unless nil, is called with the program of each process that a node starts.
	Started func(node, program string)
	// Dir is the folder for logs, certificates and data. Images is that for disk images. If it is empty, data is in plain
	// folders, which can't lose power or fill up.
	Dir, Images string
	// DiskBytes is the size of each disk; a node has two.
	DiskBytes int64
	// Nodes is the number of nodes, Spares that of further ones that can join.
	Nodes, Spares int
	// Zones has the zone of each of the Nodes, the largest zone first, or is empty.
	Zones []string
	// Witness is true if there is a further node for AddWitness.
	Witness bool
	// TLS gives the registry ports a certificate for RegistryName.
	TLS bool
	// Settings are further flags of serve.
	Settings []string
	// Env are further environment variables, NAME=VALUE, where {node} stands for the node's name.
	Env []string
	// Host creates the host of a node. Client is the host that requests come from.
	Host   func(name string) (Host, error)
	Client Host
	// Log prints a message.
	Log func(format string, args ...any)
}

// Cluster is a cluster under test.
type Cluster struct {
	cfg   Config
	probe *http.Client
	// authority is nil without TLS.
	authority *tls.Certificate
	// floating is set by Float.
	floating *floating
	// client pushes and reads marks, and marks counts them.
	client *registry.Client
	marks  atomic.Int64
	// cloneHost returns the host for clones, which is made at the first call.
	cloneHost func() (Host, error)

	mu    sync.Mutex // guards nodes, and which of them are members
	nodes []*Node

	stop context.CancelFunc
	all  sync.WaitGroup
}

// Start forms a cluster and waits until all nodes are ready. The caller must Close it, even after an error.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg}
	if cfg.TLS {
		c.authority = newAuthority()
	}
	c.client = c.NewClient()
	c.probe = c.client.Newcomer().HTTP
	c.probe.Timeout = probeTimeout
	c.cloneHost = sync.OnceValues(func() (Host, error) { return cfg.Host(cloneHost) })
	background, stop := context.WithCancel(context.Background())
	c.stop = stop
	names := make([]string, cfg.Nodes+cfg.Spares)
	if cfg.Witness {
		names = append(names, "")
	}
	for i := range names {
		names[i] = "n" + strconv.Itoa(i+1)
	}
	if err := c.makeCertificates(names); err != nil {
		return c, err
	}
	for i, name := range names {
		node, err := c.newNode(name, i >= cfg.Nodes+cfg.Spares)
		if node != nil {
			node.member = i < cfg.Nodes
			if i < len(cfg.Zones) {
				node.zone = cfg.Zones[i]
			}
			c.nodes = append(c.nodes, node)
		}
		if err != nil {
			return c, err
		}
	}
	for _, node := range c.Members() {
		if err := node.Start(); err != nil {
			return c, err
		}
	}
	for _, node := range c.nodes {
		c.all.Go(func() { c.watch(background, node) })
	}
	return c, c.form(ctx)
}

// ErrEnded is returned if a node ended by itself before the cluster had formed.
var ErrEnded = errors.New("node has ended")

// form waits until all nodes of a new cluster are ready.
func (c *Cluster) form(ctx context.Context) error {
	return c.Eventually(ctx, FormTimeout, "a cluster is formed", func() error {
		for _, n := range c.Members() {
			if exits := n.Exits(); len(exits) > 0 {
				return fmt.Errorf("%w: %s: %s: %s", ErrEnded, n.Name, exits[0].How, exits[0].Tail)
			}
			if !c.readyz(ctx, n) {
				return fmt.Errorf("%s is not ready: %s", n.Name, n.State())
			}
		}
		return nil
	})
}

// Close kills all processes and unmounts their disks.
func (c *Cluster) Close() error {
	c.stop()
	var faults []error
	for _, node := range c.nodes {
		faults = append(faults, node.close())
	}
	c.all.Wait()
	c.probe.CloseIdleConnections()
	c.client.HTTP.CloseIdleConnections()
	return errors.Join(faults...)
}

func (c *Cluster) makeCertificates(names []string) error {
	argv := append([]string{"cluster", "certs", "--dir", c.certificates()}, names...)
	if out, err := exec.Command(c.cfg.Program, argv...).CombinedOutput(); err != nil {
		return fmt.Errorf("create certificates: %w: %s", err, out)
	}
	return nil
}

func (c *Cluster) certificates() string { return filepath.Join(c.cfg.Dir, "certificates") }

// URLAt returns where the registry port is at an address.
func (c *Cluster) URLAt(address string) string {
	if c.cfg.TLS {
		return "https://" + net.JoinHostPort(address, registryPort)
	}
	return FloatingURL(address)
}

// Dir returns Config.Dir.
func (c *Cluster) Dir() string { return c.cfg.Dir }

// Parity returns how many nodes may lose all their data at once, which follows from the number of nodes without --parity.
func (c *Cluster) Parity() int {
	switch {
	case c.cfg.Nodes >= 5:
		return 2
	case c.cfg.Nodes >= 3:
		return 1
	}
	return 0
}

// Members returns the nodes of the cluster, running or not.
func (c *Cluster) Members() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return !n.member })
}

// Spares returns the nodes that are not in the cluster, and can take the place of a data node.
func (c *Cluster) Spares() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return n.member || n.witness })
}

// SetMember sets whether a node belongs to the cluster.
func (c *Cluster) SetMember(n *Node, member bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n.member = member
}

// Pick returns some members in a random order, at most count.
func (c *Cluster) Pick(random *rand.Rand, count int) []*Node {
	members := c.Members()
	random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members[:min(count, len(members))]
}

// Ready returns the data nodes that were ready at the last probe, to which a balancer would send clients.
func (c *Cluster) Ready() []*Node {
	return slices.DeleteFunc(c.DataNodes(), func(n *Node) bool { return !n.ready.Load() })
}

// ErrNotSo is returned if a condition does not become true in time.
var ErrNotSo = errors.New("not so")

// Eventually waits until a condition holds, which it reports by nil.
func (c *Cluster) Eventually(ctx context.Context, timeout time.Duration, what string, condition func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		err := condition()
		if err == nil || errors.Is(err, ErrDiverged) || errors.Is(err, ErrEnded) || errors.Is(err, ErrLost) {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w after %s: %s: %w", ErrNotSo, timeout, what, err)
		case <-ticker.C:
		}
	}
}

// newNode makes a node's host and disks. A witness has only the one for the metadata.
func (c *Cluster) newNode(name string, witness bool) (*Node, error) {
	n := &Node{Name: name, cluster: c, witness: witness, program: c.cfg.Program, exited: make(chan struct{})}
	close(n.exited) // no process yet
	host, err := c.cfg.Host(name)
	if err != nil {
		return nil, fmt.Errorf("host of %s: %w", name, err)
	}
	n.host, n.claimed = host, host.Address()
	if c.cfg.TLS {
		if err := n.Certify(RegistryName, Forever); err != nil {
			return n, err
		}
	}
	count := folders
	if witness {
		n.zone, count = witnessZone, 1
	}
	for i := range count {
		mount := filepath.Join(c.cfg.Dir, "disks", fmt.Sprintf("%s-%d", name, i))
		n.Folders = append(n.Folders, filepath.Join(mount, "data"))
		if c.cfg.Images == "" {
			if err := os.MkdirAll(mount, 0o700); err != nil {
				return n, err
			}
			continue
		}
		disk, err := newDisk(filepath.Join(c.cfg.Images, fmt.Sprintf("%s-%d.ext4", name, i)), mount, c.cfg.DiskBytes)
		if err != nil {
			return n, err
		}
		n.Disks = append(n.Disks, disk)
	}
	return n, nil
}
