// Package halt keeps a node running at a log entry that a bug keeps it from applying, and lets an operator refuse that entry on all
// nodes. DESIGN.md has the invariants.
package halt

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/transport"
)

// pollInterval is the pause between two looks at something that is awaited.
const pollInterval = 100 * time.Millisecond

// Applier is a state machine whose Apply waits at a failed entry until that is refused.
type Applier struct {
	consensus.StateMachine
	self    string
	machine *metadata.Machine
	pool    *transport.Pool
	log     zerolog.Logger

	// running ends when the node closes, or with the reason why it has to.
	running context.Context
	stop    context.CancelCauseFunc
	// attached is closed once replica is set.
	attached chan struct{}
	replica  *consensus.Replica

	mu sync.Mutex // guards what follows
	// heard is when each node last reported, by its id.
	heard map[string]time.Time
	// silentLeader was asked in vain, and has not reported since.
	silentLeader string
}

// NewApplier wraps inner, which leads to machine. self is this node's id.
func NewApplier(self string, inner consensus.StateMachine, machine *metadata.Machine, pool *transport.Pool, log zerolog.Logger) *Applier {
	running, stop := context.WithCancelCause(context.Background())
	return &Applier{
		StateMachine: inner, self: self, machine: machine, pool: pool, log: log,
		running: running, stop: stop, attached: make(chan struct{}), heard: map[string]time.Time{},
	}
}

// Attach names the replica that calls Apply. Nothing is applied before.
func (a *Applier) Attach(replica *consensus.Replica) {
	a.replica = replica
	close(a.attached)
}

// Run returns why the node has to end, or nil when ctx ends.
func (a *Applier) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-a.running.Done():
		return context.Cause(a.running)
	}
}

// Close ends all waiting. It must come before the replica closes.
func (a *Applier) Close() error {
	a.stop(nil)
	return nil
}

// Apply implements consensus.StateMachine.
func (a *Applier) Apply(entries []consensus.Entry) ([][]byte, error) {
	<-a.attached
	if err := a.awaitLeadersReport(); err != nil {
		return nil, err
	}
	results, err := a.StateMachine.Apply(entries)
	if !errors.Is(err, metadata.ErrHalted) {
		return results, err
	}
	if err := a.awaitRefusal(); err != nil {
		return nil, err
	}
	rest, err := a.Apply(entries[len(results):])
	return append(results, rest...), err
}

// awaitRefusal returns nil when the halted machine can go on.
func (a *Applier) awaitRefusal() error {
	a.logProblem()
	if err := a.machine.CheckHalt(); err != nil {
		return err
	}
	a.logProblem()
	for a.machine.Halted() != nil {
		if loop.Sleep(a.running, pollInterval) != nil {
			return consensus.ErrClosed
		}
		if err := a.awaitLeadersReport(); err != nil { // A state that is far behind may name nobody to ask for heartbeats.
			return err
		}
	}
	return nil
}

func (a *Applier) logProblem() {
	for _, problem := range a.Problems() {
		a.log.Error().Msg(problem)
	}
}

// Problems says where this node has halted and what to do, if it has.
func (a *Applier) Problems() []string {
	report := a.machine.ApplyReport()
	halted := a.machine.Halted()
	switch {
	case halted == nil:
		return nil
	case !report.GetIntact():
		return []string{fmt.Sprintf("this node has %v; it is checking its state to tell a bug from corruption: leave it running", halted)}
	default:
		return []string{fmt.Sprintf("this node has %v; its state is intact, so this is a bug in atoll: keep all data folders, "+
			"and run 'atoll cluster refuse %s' on the machine of a node", halted, metadata.FormatEntry(report.GetHalted()))}
	}
}
