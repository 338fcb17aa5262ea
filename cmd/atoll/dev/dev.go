// Package dev runs a whole cluster on one machine, for trying and developing: the nodes are processes of their own, behind a
// balancer.
package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/dev/balancer"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/serve"
	"github.com/atollregistry/atoll/consensus/util/linux"
)

const (
	// pollInterval is the time between two looks at the nodes.
	pollInterval = 250 * time.Millisecond
	// formingPatience is how long to wait for the last nodes once the first is ready, before printing instructions.
	formingPatience = 30 * time.Second
	// stopMargin is the time for nodes to stop, beyond their shutdown timeout, before they are killed.
	stopMargin = 10 * time.Second
)

// options are the flags of dev.
type options struct {
	// nodes is the number of nodes; 0 for as many as the folder has, or defaultNodes in a new one.
	nodes int
	// edges is the number of edges; nil for as many as before.
	edges *int
	// listen is the balancer's address; empty for the previous one, or defaultListen in a new folder.
	listen string
	// data is the folder of the cluster.
	data string
	// auth turns on TLS and login; nil for the previous choice, or false in a new folder.
	auth *bool
	// demo fills a new cluster with made-up contents.
	demo bool
	// set are settings for all nodes, KEY=VALUE.
	set []string
	// json prints JSON lines, including the nodes' full logs.
	json bool
	// executable is the path of this program, which the nodes run.
	executable string
	out        io.Writer
}

// NewCommand returns the command 'atoll dev'.
func NewCommand() *cobra.Command {
	cfg, auth, edges := options{}, false, 0
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a whole cluster on this machine",
		Long: `Run a cluster of several nodes on this machine, each in its own process, behind a
balancer. To try failures, kill a node and start it again with the command in
DIR/dev.json. Ctrl-C stops the cluster. Its data stays in DIR for the next start.
Running transfers get 10s to finish, or the time of --set shutdown-timeout=DURATION.

By default, anyone who can reach the balancer may do everything. With --auth, clients
use TLS and log in: the first start creates a certificate authority in DIR, and a user
named admin.

With --demo, a new cluster is filled with made-up projects, users, images, a chart,
models and signatures. That turns on --auth, unless you give --auth=false.`,
		Example: `  atoll dev
  atoll dev --demo --data /tmp/atoll-demo
  atoll dev --nodes 5 --auth --data /tmp/atoll`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			executable, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find the path of this program: %w", err)
			}
			if cmd.Flags().Changed("nodes") && cfg.nodes < 1 {
				return fmt.Errorf("--nodes: %d is not between 1 and %d", cfg.nodes, maxNodes)
			}
			if err := input.CheckPath(cfg.data); err != nil {
				return fmt.Errorf("--data: %w", err)
			}
			if err := serve.RunAsOwner(cmd, cfg.data); err != nil {
				return err
			}
			if cmd.Flags().Changed("auth") {
				cfg.auth = &auth
			}
			if cmd.Flags().Changed("edges") {
				cfg.edges = &edges
			}
			cfg.executable, cfg.out = executable, cmd.OutOrStdout()
			nodes := &cluster{cfg: cfg, report: newReporter(cfg.out, cfg.json), parent: os.Getppid()}
			return nodes.Run(cmd.Context())
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&cfg.nodes, "nodes", 0, fmt.Sprintf("number of nodes, 1 to %d (default: as before, or %d)", maxNodes, defaultNodes))
	flags.IntVar(&edges, "edges", 0, fmt.Sprintf("number of edges, 0 to %d; edge i uses the ports 10+i, 110+i and 210+i above the balancer's (default: as before, or 0)", maxEdges))
	flags.StringVar(&cfg.listen, "listen", "", "listen address of the balancer; node i uses the ports i, 100+i and 200+i above it (default: as before, or "+defaultListen+")")
	flags.StringVar(&cfg.data, "data", "./atoll-data", "data folder `DIR`, created if missing")
	flags.BoolVar(&auth, "auth", false, "use TLS and require login (default: as before, or off)")
	flags.BoolVar(&cfg.demo, "demo", false, "fill a new cluster with made-up contents to look at")
	flags.StringArrayVar(&cfg.set, "set", nil, "`KEY=VALUE` of a setting of 'atoll serve', for all nodes; repeatable")
	flags.BoolVar(&cfg.json, "json", false, "print JSON lines, including the nodes' full logs")
	return cmd
}

// cluster is a running cluster on this machine.
type cluster struct {
	cfg    options
	report *reporter
	plan   clusterPlan
	nodes  []*clusterNode
	// balancer is nil until the nodes have started.
	balancer *balancer.Balancer
	// parent is the process that started dev.
	parent int
	// releaseChildren releases the thread that the children are tied to.
	releaseChildren func()
	// edges start once the nodes are ready. releaseEdges is releaseChildren for them.
	edges        []*clusterEdge
	releaseEdges func()
}

// Run runs the cluster until ctx ends, and returns when all nodes have stopped.
func (d *cluster) Run(ctx context.Context) error {
	release, listener, err := d.prepare()
	if err != nil {
		return err
	}
	defer release()
	hangups := catchHangups()
	defer signal.Stop(hangups.signals)
	// The balancer and the report outlast ctx, since transfers finish while the nodes stop.
	background, end := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	defer running.Wait()
	defer end()
	running.Go(func() { _ = d.report.Run(background) }) // fails only if the terminal is gone

	if err := d.start(); err != nil {
		listener.Close()
		return err
	}
	defer d.releaseChildren()
	var targets []*balancer.Target
	for _, n := range d.nodes {
		targets = append(targets, n.target)
	}
	running.Go(func() { balancer.ProbeAll(background, targets) })
	d.balancer = balancer.New(targets)
	d.balancer.Most = balancer.MaxConns(balancer.RaiseFileLimit())
	d.balancer.Tell = func(why string) { d.report.event(zerolog.WarnLevel, "", why) }
	drained := make(chan struct{})
	running.Go(func() {
		defer close(drained)
		_ = d.balancer.Run(background, listener) // never fails
	})

	err = d.form(ctx)
	if err == nil {
		err = d.watch(ctx, hangups)
	}
	err = errors.Join(err, d.stopEdges())
	listener.Close()
	err = errors.Join(err, d.stop())
	select { // Clients may still have to read what the nodes have sent.
	case <-drained:
	case <-time.After(d.plan.shutdownTimeout):
	}
	return err
}

// prepare plans the cluster, and creates its folder and certificates.
func (d *cluster) prepare() (release func(), listener net.Listener, err error) {
	if d.plan, err = d.cfg.plan(); err != nil {
		return nil, nil, err
	}
	if err := os.MkdirAll(d.plan.dir, 0o700); err != nil {
		return nil, nil, fmt.Errorf("create data folder: %w", err)
	}
	lock, err := Lock(d.plan.dir)
	if err != nil {
		return nil, nil, err
	}
	listener, err = d.plan.claimPorts()
	if err == nil {
		err = d.plan.makeCertificates()
	}
	if err == nil && d.plan.auth {
		err = d.plan.makeRegistryCertificate()
	}
	if err != nil {
		lock.Close()
		if listener != nil {
			listener.Close()
		}
		return nil, nil, err
	}
	return func() { lock.Close() }, listener, nil
}

// Lock locks a cluster's folder against a second dev.
func Lock(dir string) (*os.File, error) {
	lock, err := os.OpenFile(filepath.Join(dir, "dev.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock data folder: %w", err)
	}
	err = linux.Lock(lock)
	if errors.Is(err, linux.ErrLocked) {
		err = errors.New("another 'atoll dev' is using it: stop that one, or choose another --data")
	}
	if err != nil {
		lock.Close()
		return nil, fmt.Errorf("lock data folder %s: %w", dir, err)
	}
	return lock, nil
}

// start starts the nodes and writes dev.json.
func (d *cluster) start() error {
	d.report.quiet.Store(true)
	var specs []childSpec
	for _, planned := range d.plan.nodes {
		n, spec, err := newNode(planned, d.plan.argv(d.cfg.executable, planned), d.report)
		if err != nil {
			return err
		}
		d.nodes, specs = append(d.nodes, n), append(specs, spec)
	}
	children, release, err := startChildren(specs)
	if err != nil {
		return err
	}
	d.releaseChildren = release
	for i, c := range children {
		d.nodes[i].set(c)
	}
	if err := d.writeFile(); err != nil {
		defer release()
		return errors.Join(err, d.stop())
	}
	return nil
}

func (d *cluster) writeFile() error {
	file := File{Registry: d.plan.url, Edges: d.describeEdges()}
	for _, n := range d.nodes {
		file.Nodes = append(file.Nodes, Node{
			ID:         n.plan.name,
			PID:        n.pid,
			Registry:   d.plan.scheme() + "://" + n.plan.registry,
			Cluster:    n.plan.cluster,
			Operations: "http://" + n.plan.operations,
			Data:       n.plan.data,
			Argv:       n.argv,
		})
	}
	return file.write(d.plan.dir)
}

// watch reports changes of the nodes until ctx ends.
func (d *cluster) watch(ctx context.Context, hangups hangups) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		d.lookAtEdges()
		changed := false
		for _, n := range d.nodes {
			changed = n.look(ctx) || changed
		}
		if changed {
			if err := d.writeFile(); err != nil {
				d.report.event(zerolog.ErrorLevel, "", err.Error())
			}
		}
		select {
		case <-ticker.C:
		case s := <-hangups.signals:
			if hangups.terminalGone() {
				return nil
			}
			d.pass(s.(syscall.Signal))
		case <-ctx.Done():
			return nil
		}
		if d.orphaned() {
			return nil
		}
	}
}

// orphaned reports whether dev was started by a go run that has ended. go run does not forward SIGTERM.
func (d *cluster) orphaned() bool {
	return ranByGo(d.cfg.executable) && os.Getppid() != d.parent
}

// stop lets transfers finish and stops all nodes. One that takes too long is killed, which loses no data.
func (d *cluster) stop() error {
	d.report.quiet.Store(true)
	d.report.event(zerolog.InfoLevel, "", fmt.Sprintf("stopping: transfers have %s to finish (press Ctrl-C again to stop at once)", d.plan.shutdownTimeout))
	d.waitIdle()
	ctx, cancel := context.WithTimeout(context.Background(), d.plan.shutdownTimeout+stopMargin)
	defer cancel()
	faults := make([]error, len(d.nodes))
	var all sync.WaitGroup
	for i, n := range d.nodes {
		all.Go(func() { faults[i] = n.stop(ctx) })
	}
	all.Wait()
	d.report.event(zerolog.InfoLevel, "", "stopped; data is kept in "+d.plan.dir)
	return errors.Join(faults...)
}
