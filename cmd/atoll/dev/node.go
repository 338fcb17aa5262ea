package dev

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/dev/balancer"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// askTimeout bounds a request to a node's socket.
const askTimeout = 2 * time.Second

// process is a node's process.
type process interface {
	// id is the process id.
	id() int
	// running reports whether the process runs and, if known, how it ended.
	running() (yes bool, outcome string)
	// stop asks the process to end and waits for it. When ctx ends, it kills the process or fails.
	stop(ctx context.Context) error
	// signal sends a signal unless the process has ended.
	signal(s syscall.Signal) error
	// release frees what belongs to a process that has ended.
	release()
}

// clusterNode is a node and its process: a child of dev or, after that was killed, one that the user started.
type clusterNode struct {
	plan   nodePlan
	argv   []string
	report *reporter
	target *balancer.Target
	// process is nil while the node is down.
	process process
	// pid is the id of the node's last known process.
	pid int
	// shown is the readiness that was reported last.
	shown balancer.Readiness
}

// newNode creates the node's folder and log. The caller starts its process.
func newNode(plan nodePlan, argv []string, report *reporter) (*clusterNode, childSpec, error) {
	n := &clusterNode{
		plan:   plan,
		argv:   argv,
		report: report,
		target: &balancer.Target{Address: plan.registry, Operations: "http://" + plan.operations},
		shown:  balancer.Ready, // what form waits for
	}
	if err := os.MkdirAll(plan.data, 0o700); err != nil {
		return nil, childSpec{}, fmt.Errorf("create data folder of %s: %w", plan.name, err)
	}
	log, err := openNodeLog(n.logPath(),
		func(line []byte) { report.nodeLine(plan.name, line) },
		func(err error) { report.event(zerolog.ErrorLevel, plan.name, err.Error()) })
	if err != nil {
		return nil, childSpec{}, err
	}
	return n, childSpec{argv: argv, log: log}, nil
}

func (n *clusterNode) logPath() string { return filepath.Join(n.plan.data, "log") }

// set records the node's process.
func (n *clusterNode) set(p process) { n.process, n.pid = p, p.id() }

// look reports changes since the last call, and returns whether the node has a new process.
func (n *clusterNode) look(ctx context.Context) (newProcess bool) {
	if n.process != nil {
		if running, outcome := n.process.running(); !running {
			n.showDeath(outcome)
		}
	}
	level := n.target.Get()
	if n.process == nil {
		if level == balancer.Down || !n.adopt(ctx) {
			return false
		}
		newProcess = true
		n.report.event(zerolog.InfoLevel, n.plan.name, fmt.Sprintf("was started by hand as process %d", n.pid))
	}
	if level != n.shown {
		n.report.event(zerolog.InfoLevel, n.plan.name, level.String())
		n.shown = level
	}
	return newProcess
}

func (n *clusterNode) showDeath(outcome string) {
	n.process.release()
	n.process, n.shown = nil, balancer.Down
	n.target.Set(balancer.Down) // before the next probe
	n.report.event(zerolog.WarnLevel, n.plan.name,
		fmt.Sprintf("has ended (process %d, %s); to start it again, run\n  %s", n.pid, outcome, shellLine(n.argv)))
}

// adopt finds the process that the user started for this node. If the node is not ready to tell its id, the next look tries
// again.
func (n *clusterNode) adopt(ctx context.Context) bool {
	pid, err := n.ask(ctx)
	if err != nil {
		return false
	}
	p, err := openForeign(pid)
	if err != nil {
		return false
	}
	// A process id can be reused, a descriptor can't.
	if confirmed, err := n.ask(ctx); err != nil || confirmed != pid {
		p.release()
		return false
	}
	n.set(p)
	return true
}

// ask returns the process id that the node reports.
func (n *clusterNode) ask(ctx context.Context) (pid int, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := remote.Call(ctx, n.plan.data, clusterapi.GetStatus, clusterapi.Quickly{})
	if err != nil {
		return 0, err
	}
	for _, member := range status.Nodes {
		if member.ID == n.plan.name && member.PID > 0 {
			return member.PID, nil
		}
	}
	return 0, fmt.Errorf("node %s does not report its process id", n.plan.name)
}

// stop stops the node's process, whoever started it, and waits for its end.
func (n *clusterNode) stop(ctx context.Context) error {
	if n.process == nil && !n.adopt(ctx) {
		return nil
	}
	if err := n.process.stop(ctx); err != nil {
		return fmt.Errorf("stop node %s: %w", n.plan.name, err)
	}
	n.process.release()
	return nil
}
