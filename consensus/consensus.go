// Package consensus replicates commands to all nodes of a cluster and applies them everywhere in the same order. It does not
// know what they mean.
//
// It promises:
//   - A command that Propose acknowledged is applied on every node, once, in log order. It survives the loss of any minority of
//     the voters, and kill -9 or power loss of all of them.
//   - After ReadIndex the local state shows everything that was acknowledged on any node before the call (linearizable reads).
//   - If the outcome of a command is not known, the error says so: see ErrOutcomeUnknown.
//   - A node whose disk fails, hangs or returns wrong data stops.
//   - A node whose data was rolled back gives no vote until it has caught up, if another voter remembers that it had more. No
//     committed entry is overwritten: a node that has one which the leader lacks stops (Config.GuardRollbacks).
//
// The state machine keeps its own state on disk. So a snapshot only records a position in the log (snapshot.go), and the state is
// streamed only to a node that is behind the log.
package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/consensus/internal/guard"
	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// maxProposals bounds the entries that wait for Raft's answer.
	maxProposals = 4096
	// retryInterval is the time between two attempts to reach a leader.
	retryInterval = 50 * time.Millisecond
	// stallTimeouts is how long an incoming snapshot may pause, in Config.NetworkTimeouts.
	stallTimeouts = 2
)

// StateMachine is what consensus replicates. Calls of Apply never overlap. Sync may overlap with Apply, and
// Check and Applied with everything.
type StateMachine interface {
	// Check returns an error if Apply would not accept the command. The leader calls it before it appends a command, since
	// one that Apply fails on ends every node. It must not depend on the state.
	Check(command []byte) error
	// Apply applies committed entries in log order, and returns one result per entry. It skips an entry whose Index is not
	// above Applied(), with a nil result. An entry with empty Data only advances the applied log index. A crash may undo whole calls
	// of Apply since the last Sync or install: the entries are in the log and are applied again. An error is final: the node stops.
	// An Apply that gives up waiting because the replica is about to be closed returns ErrClosed.
	Apply(entries []Entry) (results [][]byte, err error)
	// Applied returns the log index and term of the last applied entry, zero for none.
	Applied() (index, term uint64)
	// Sync makes all entries durable that were applied before the call. An error is final.
	Sync() error
}

// Entry is a committed entry of the log.
type Entry struct {
	// Index is the log index: entries are numbered from 1.
	Index uint64
	// Term is the term of the leader that appended the entry.
	Term uint64
	// Data is the command, empty for an entry that only concerns Raft. It must not be changed or kept.
	Data []byte
}

// Network connects the replicas. The replica does not close it.
type Network interface {
	// Accept waits for the next connection for Raft's own messages. It fails once the network is closed.
	Accept() (net.Conn, error)
	// Dial opens a connection for Raft's own messages to a node's address.
	Dial(address string, timeout time.Duration) (net.Conn, error)
	// Conn returns a gRPC connection to a node's address, where the service of Replica.Register answers. It does not wait until
	// the connection is established.
	Conn(address string) (grpc.ClientConnInterface, error)
}

// Replica is this node's member of the Raft group.
type Replica struct {
	cfg     Config
	log     zerolog.Logger
	network Network
	// check is StateMachine.Check.
	check func(command []byte) error

	life        *life.Life
	storage     *logstore.Store
	streams     *streams
	raft        *raft.Raft
	applied     *progress
	lead        *leadership
	election    loop.Signal
	backing     *backing
	leaderCalls leaderCalls
	// reloading is held while Raft's reloadable configuration is changed.
	reloading sync.Mutex

	// leaderReads are the rounds in which this node, as leader, proves that it still leads. localReads are those in which it gets a
	// read index, from itself or the leader.
	leaderReads, localReads *rounds
	// responders are the voters that answer this node while it leads.
	responders responders
	// proposals has a token for each entry that waits for Raft's answer.
	proposals chan struct{}
	// groupCommit hands them to Raft.
	groupCommit   *groupCommit
	commitNotices *commitNotices
	// membership is a lock for changes of the configuration.
	membership chan struct{}
	handover   handover
	impairment impairment
	autopilot  *pilot
	guard      *guard.Guard
	// slowestPreVote is the longest time, in nanoseconds, that a voter has taken to answer since this node last had a leader.
	slowestPreVote atomic.Int64
	// lastReadIndex is the log index that a read has last had to wait for.
	lastReadIndex atomic.Uint64
	// failedInstalls has the raft.ServerID of each node to which the last snapshot could not be sent in time.
	failedInstalls sync.Map
}

// Open opens the log and starts Raft. It neither forms nor joins a cluster: with an empty log the replica waits for Bootstrap
// here, or for AddNode on a leader. There is no point in trying again after ErrLogLost, ErrStateBehind, ErrChecksum
// or ErrWritesLost.
func Open(cfg Config, sm StateMachine, network Network) (r *Replica, err error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if cfg.Streamer == nil {
		return nil, errors.New("consensus: no Streamer")
	}
	if cfg.GroupID == nil {
		cfg.GroupID = func() string { return "" }
	}
	if cfg.Holds == nil {
		cfg.Holds = func(net.Conn, string) error { return nil }
	}
	if cfg.Whereabouts == nil {
		cfg.Whereabouts = func(_, address string) []string { return []string{address} }
	}
	if cfg.GuardRollbacks == nil {
		cfg.GuardRollbacks = func() bool { return false }
	}
	if cfg.CaughtUp == nil {
		cfg.CaughtUp = func() {}
	}
	r = &Replica{
		cfg: cfg, log: cfg.Logger, network: network, life: life.New(cfg.Fatal), streams: newStreams(network, &cfg),
		lead: newLeadership(), leaderCalls: leaderCalls{to: map[*context.CancelFunc]string{}}, check: sm.Check,
		proposals: make(chan struct{}, maxProposals), membership: make(chan struct{}, 1),
	}
	if r.storage, err = openStorage(&r.cfg, sm, r.life); err != nil {
		return nil, err
	}
	if cfg.MustHaveState && !r.storage.HasState {
		return nil, errors.Join(fmt.Errorf("%w: this node was a member of a cluster and must not vote without its log", ErrLogLost), r.storage.Close())
	}
	r.guard, err = guard.Open(guard.Config{
		NodeID: cfg.NodeID, Dir: cfg.Dir, HeartbeatTimeout: cfg.HeartbeatTimeout, ConfirmTimeout: cfg.ConfirmTimeout, Logger: cfg.Logger,
		GroupID: cfg.GroupID, GuardRollbacks: cfg.GuardRollbacks, CaughtUp: cfg.CaughtUp, Whereabouts: cfg.Whereabouts,
		Life: r.life, Log: r.storage, Conn: network.Conn, Applied: sm.Applied, LastEntry: r.lastEntry,
		Servers: r.servers, IsLed: r.IsLed, Leads: r.leads, Confirm: r.confirm,
	})
	if err != nil {
		return nil, errors.Join(err, r.storage.Close())
	}
	index, _ := sm.Applied()
	r.applied = &progress{}
	r.applied.advance(index)
	r.leaderReads = &rounds{timeout: cfg.ConfirmTimeout, ask: r.provenIndex}
	r.localReads = &rounds{timeout: cfg.ConfirmTimeout, ask: r.fetchIndex}
	r.autopilot = newPilot(r)
	if err := r.start(sm); err != nil {
		if r.raft != nil {
			r.raft.Shutdown() // it was started and then met damaged data
		}
		r.life.End() // and the goroutines that hand messages to Raft
		_ = r.streams.Close()
		return nil, errors.Join(err, r.storage.Close())
	}
	return r, nil
}

// openStorage opens the log that belongs to a state.
func openStorage(cfg *Config, sm StateMachine, life *life.Life) (*logstore.Store, error) {
	applied, _ := sm.Applied()
	return logstore.Open(logstore.Config{
		Dir: cfg.Dir, WriteTimeout: cfg.LogWriteTimeout, WholeBlocks: cfg.WholeBlocks, Wrap: cfg.wrapLog,
		Leftovers: []string{incomingFile, guard.HistoryFile + durable.NewSuffix},
	}, applied, life)
}

// start starts the Raft library on the open storage.
func (r *Replica) start(sm StateMachine) error {
	s := r.storage
	snapshots := &snapshotStore{
		dir: r.cfg.Dir, sm: sm, logs: s, life: r.life, outgoing: make(map[*outgoing]struct{}),
		stall: stallTimeouts * r.cfg.NetworkTimeout, onStall: r.streams.breakIncoming, awaited: r.awaitLagging,
		receiving: make(chan struct{}, 1),
	}
	r.streams.receiveState = func(conn net.Conn) error { return snapshots.receiveState(conn, r.cfg.Streamer) }
	snapshots.installing.Store(true) // until the first entry is applied
	machine := &fsm{sm: sm, applied: r.applied, snapshots: snapshots, logs: s, life: r.life, guard: r.guard}
	r.backing = &backing{hasJustEntered: r.hasJustEntered}
	transport := newTransport(r)
	r.commitNotices = newCommitNotices(s, transport.inbox, r.life.Over)
	s.Stored = r.commitNotices.stored
	// The library panics if it can't read an entry here.
	err := r.life.Try(func() (err error) {
		s.Stable.ForgetCandidate()
		r.raft, err = raft.NewRaft(r.cfg.raft(), machine, s.Cache, s.Stable, snapshots, transport)
		r.guard.Raft = r.raft
		return err
	})
	if err != nil {
		_ = transport.Close() // it only ends goroutines
		return fmt.Errorf("start Raft: %w", err)
	}
	r.streams.raft.Store(r.raft)
	go transport.forward(r.life.Over)
	r.groupCommit = newGroupCommit(r.raft)
	go r.commitNotices.run(r.raft) // ends with the replica
	r.watchElections()
	return r.life.Arm(func() {
		r.raft.Shutdown()
		_ = transport.Close() // It closes the streams too.
	})
}

// HasState reports whether this node has been part of a cluster, according to the log that Open found. If so, it must neither
// bootstrap nor join as a new node.
func (r *Replica) HasState() bool { return r.storage.HasState }

// Bootstrap forms a cluster with this node as its only voter. It fails if the node has state.
func (r *Replica) Bootstrap() error {
	future := r.raft.BootstrapCluster(r.cfg.soleVoter())
	if err := future.Error(); err != nil {
		return fmt.Errorf("bootstrap cluster: %w", err)
	}
	r.checkLeaderNow() // There is no leader to wait for.
	return nil
}

// Leader returns the leader as far as this node knows, empty if there is none.
func (r *Replica) Leader() (id, address string) {
	leaderAddress, leaderID := r.raft.LeaderWithID()
	return string(leaderID), string(leaderAddress)
}

// IsLeader reports whether this node considers itself the leader. Another one may have been elected already.
func (r *Replica) IsLeader() bool { return r.raft.State() == raft.Leader }

// Run runs the replica's background work until ctx ends. Without it a leader does not answer reads and gives no node a vote. It
// returns nil, or the error that Config.Fatal was called with.
func (r *Replica) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() { r.watchLeadership(ctx) })
	running.Go(func() { r.askForCommits(ctx) })
	running.Go(func() { r.watchSilence(ctx) })
	running.Go(func() { r.watchCandidacy(ctx) })
	running.Go(func() { r.watchImpairment(ctx) })
	running.Go(func() { r.guard.Run(ctx, r.applied.index) })
	running.Go(func() { r.adaptTimeouts(ctx) })
	running.Go(func() { r.adaptTrailingLogs(ctx) })
	running.Go(func() { r.autopilot.run(ctx) })
	select {
	case <-ctx.Done():
		return nil
	case <-r.life.Over:
		return r.life.Failure()
	}
}

// queueDrainTime lets Raft empty its queues before it shuts down. It never answers what is left there, so a goroutine would wait
// for ever. That is harmless when the process ends, but fails a test in virtual time, where any pause is long enough.
const queueDrainTime = time.Millisecond

// Close hands over leadership if this node leads, ends Raft and closes the log. If ctx ends first, because the disk hangs, the log
// stays open and the process should end. Close may be called more than once. The network must stay open until it returns.
func (r *Replica) Close(ctx context.Context) error {
	if _, others, _ := r.electorate(); r.IsLeader() && len(others) > 0 {
		if err := r.TransferLeadership(ctx); err != nil {
			r.log.Info().Err(err).Msg("leadership not handed over; the others will elect a leader")
		}
	}
	if !r.life.End() && r.life.Failure() == nil {
		return nil
	}
	var closed error
	stopped := make(chan struct{})
	go func() { // ends with Raft; waited for below unless the disk hangs
		defer close(stopped)
		time.Sleep(queueDrainTime)
		ended := r.raft.Shutdown()
		_ = r.streams.Close() // ends what waits for the network
		_ = ended.Error()     // it has none
		r.localReads.close()
		r.leaderReads.close()
		r.guard.Close()
		closed = r.storage.Close()
	}()
	select {
	case <-stopped:
	case <-ctx.Done():
		return fmt.Errorf("close replica: %w", context.Cause(ctx))
	}
	if closed != nil {
		return fmt.Errorf("close Raft log: %w", closed)
	}
	return nil
}
