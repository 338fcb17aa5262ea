package consensus

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/internal/logstore"
)

// Config has a replica's identity, the place of its log, and its timeouts.
type Config struct {
	// NodeID identifies this node and is never used for another: a voter that lost its log must come back under a new id.
	NodeID string
	// Address is the HOST:PORT at which other nodes reach this one. It becomes part of the Raft configuration.
	Address string
	// Dir is the folder of the log, the votes and the snapshot record. It is created if missing. No other process may use it.
	Dir string
	// GroupID returns the id of this node's group, empty while it is unknown. It is called for each connection. Nodes of different
	// groups refuse each other's Raft messages: after Offline.Recover, members of the old group still have the same node ids and
	// addresses. Nil for a group without an id.
	GroupID func() string
	// Holds returns an error unless the node with that id is at the other end of a connection of the Network. Both sides call it.
	// Nil if nodes need not prove their identity.
	Holds func(conn net.Conn, nodeID string) error
	// Whereabouts returns addresses at which the node with that id may be, the likeliest first, given its address in the Raft
	// configuration. Changing the configuration takes a majority of nodes that reach each other, so it is of no use after all
	// nodes have moved. Whereabouts is called for each connection. Wrong addresses do no harm, because the node there has to
	// prove its identity. Nil for the address in the configuration.
	Whereabouts func(nodeID, address string) []string
	// WholeBlocks reports whether the log's journal may begin each append on a new disk block, which is safer if power fails. The
	// first release can't read such a journal, so it must return false as long as a downgrade to that is possible. It is called for each
	// append. Nil for never.
	WholeBlocks func() bool
	// GuardRollbacks reports whether all members know the guard against rollbacks (internal/guard), which adds files to Dir. Once it has
	// returned true, the guard stays on. It is called for each message until then. Nil for never.
	GuardRollbacks func() bool
	// CaughtUp is called when this node has caught up after a rollback. It must not block. It may be nil.
	CaughtUp func()
	// Streamer sends the state to nodes that are behind the log, and receives it. Only Open requires it.
	Streamer StateStreamer
	// MustHaveState makes Open refuse an empty log: this node was a member, and must not vote without what it acknowledged.
	MustHaveState bool
	// Logger is the replica's logger.
	Logger zerolog.Logger
	// Fatal is called once, with an error after which this node must not continue, usually one of its disk. It should end the
	// process. It may be called on any goroutine, which ends afterwards.
	Fatal func(error)

	// HeartbeatTimeout is how long a follower waits for its leader before it starts an election (silence.go).
	// If it is too short, hiccups cause elections. Default 1 s.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long a candidate waits for votes. It must not be below HeartbeatTimeout. Default 1 s. Both
	// grow while the disk is slow, and after elections that have failed (timeouts.go).
	ElectionTimeout time.Duration
	// LeaderLease is how long a leader without a majority stays leader, HeartbeatTimeout at most. Reads do not
	// depend on it. If it is shorter, a leader resigns after a hiccup that its followers would have sat out. Default 1 s.
	LeaderLease time.Duration
	// CommitTimeout is how often an idle leader tells the followers its commit index. A follower with new entries asks for it after
	// a tenth of that. Default 500 ms.
	CommitTimeout time.Duration
	// NetworkTimeout is how long one of Raft's calls may move no byte. The other node gets that much more time for every 4 MiB
	// that it has to store before it answers. Default 5 s.
	NetworkTimeout time.Duration

	// ProposeTimeout bounds Propose. It is long enough for an election and a retry. Default 10 s.
	ProposeTimeout time.Duration
	// ReadTimeout bounds ReadIndex in the same way. Default 10 s.
	ReadTimeout time.Duration
	// ConfirmTimeout is how long a read waits for the answer of the voters or the leader before it asks again. Default 2 s.
	ConfirmTimeout time.Duration

	// LogWriteTimeout bounds a write to the log. If the leader's disk hangs, its heartbeats continue, and without this limit the
	// cluster would hang without an election. Default 10 s.
	LogWriteTimeout time.Duration
	// SnapshotInterval is the time between two checks whether the log can be truncated; Raft adds up to as much again at
	// random. Default 1 s: a snapshot costs next to nothing, and the log's file never shrinks.
	SnapshotInterval time.Duration
	// SnapshotThreshold is how many new entries it takes for another snapshot. Default 4096.
	SnapshotThreshold uint64
	// TrailingLogs is how many entries before a snapshot stay in the log, so that a follower that was away for a moment does not need
	// the whole state. Default 4096. While a state is being sent, the log is not truncated.
	TrailingLogs uint64
	// TrailingBytes returns how many bytes of entries stay in the log, if those are more entries than TrailingLogs. Nil for none.
	TrailingBytes func() uint64

	// MaxVoters bounds the nodes that vote; the others follow without a vote. More voters make commits slower, and few
	// clusters safer. Default 5.
	MaxVoters int
	// AutopilotInterval is how often the leader asks all nodes for their stats. It changes votes half as often. Default 1 s.
	AutopilotInterval time.Duration
	// StabilizationTime is how long a node must have kept up, and the leader must have led, before the node gets a vote. Default
	// 10 s.
	StabilizationTime time.Duration
	// ReplaceVoterAfter is how long a voter must have been unreachable before another node gets its vote. Default 60 s.
	ReplaceVoterAfter time.Duration

	// Places returns the places of the nodes by their ids. Votes are spread so that the loss of any one zone leaves a majority, if
	// the zones allow that. It is called often, and must not block. Nil if there are neither zones nor witnesses.
	Places func() map[string]Place
	// KeepVoters reports whether the number of voters matters more than the loss of a zone. Otherwise there are as few as three
	// voters if more can't be spread. Nil for never.
	KeepVoters func() bool

	// Impaired reports whether the node with that id, which may be this one, works so badly that another one should lead
	// (impaired.go). It must not block. Nil for never.
	Impaired func(nodeID string) bool

	// wrapLog lets tests put a failing disk below the log.
	wrapLog func(logstore.Disk) logstore.Disk
}

// DefaultConfig returns the defaults. NodeID, Address, Dir and Fatal have none.
func DefaultConfig() Config {
	return Config{
		Logger:            zerolog.Nop(),
		HeartbeatTimeout:  time.Second,
		ElectionTimeout:   time.Second,
		LeaderLease:       time.Second,
		CommitTimeout:     500 * time.Millisecond,
		NetworkTimeout:    5 * time.Second,
		ProposeTimeout:    10 * time.Second,
		ReadTimeout:       10 * time.Second,
		ConfirmTimeout:    2 * time.Second,
		LogWriteTimeout:   10 * time.Second,
		SnapshotInterval:  time.Second,
		SnapshotThreshold: 4096,
		TrailingLogs:      4096,
		MaxVoters:         5,
		AutopilotInterval: time.Second,
		StabilizationTime: 10 * time.Second,
		ReplaceVoterAfter: 60 * time.Second,
	}
}

// maxAppendEntries bounds one message to a follower, one write to the log and one batch for the state machine. Larger batches gave
// no more throughput when measured.
const maxAppendEntries = 64

// validate returns all faults joined.
func (c *Config) validate() error {
	var faults []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	require(c.NodeID != "", "consensus: no node id")
	require(c.Address != "", "consensus: no address")
	require(c.Dir != "", "consensus: no folder")
	require(c.Fatal != nil, "consensus: no Fatal function")
	// Otherwise an empty log could not be told from a lost one.
	require(c.TrailingLogs > 0, "consensus: TrailingLogs is not positive")
	require(c.MaxVoters > 0, "consensus: MaxVoters %d is not positive", c.MaxVoters)
	for name, d := range map[string]time.Duration{
		"NetworkTimeout": c.NetworkTimeout, "ProposeTimeout": c.ProposeTimeout, "ReadTimeout": c.ReadTimeout,
		"ConfirmTimeout": c.ConfirmTimeout, "LogWriteTimeout": c.LogWriteTimeout, "AutopilotInterval": c.AutopilotInterval,
		"StabilizationTime": c.StabilizationTime, "ReplaceVoterAfter": c.ReplaceVoterAfter,
	} {
		require(d > 0, "consensus: %s %s is not positive", name, d)
	}
	if err := raft.ValidateConfig(c.raft()); err != nil {
		faults = append(faults, fmt.Errorf("consensus: %w", err))
	}
	return errors.Join(faults...)
}

// raft sets every option of the library, so that none depends on its defaults.
func (c *Config) raft() *raft.Config {
	return &raft.Config{
		ProtocolVersion:    raft.ProtocolVersionMax,
		LocalID:            raft.ServerID(c.NodeID),
		HeartbeatTimeout:   c.HeartbeatTimeout,
		ElectionTimeout:    c.ElectionTimeout,
		LeaderLeaseTimeout: min(c.LeaderLease, c.HeartbeatTimeout),
		CommitTimeout:      c.CommitTimeout,
		MaxAppendEntries:   maxAppendEntries,
		// With a queue, entries handed over one by one are appended together: see groupCommit. When Raft ends, it does not answer what
		// is in the queue, and it appends entries that nobody waits for any more.
		BatchApplyCh: true,
		// A removed node keeps running until the process decides what to do.
		ShutdownOnRemove:  false,
		TrailingLogs:      c.TrailingLogs,
		SnapshotInterval:  c.SnapshotInterval,
		SnapshotThreshold: c.SnapshotThreshold,
		Logger:            newRaftLogger(c.Logger),
		// The state is on disk already. The snapshot record only tells from where to replay the log.
		NoSnapshotRestoreOnStart: true,
		PreVoteDisabled:          false,
		NoLegacyTelemetry:        true,
	}
}

// soleVoter returns a configuration with this node as its only member.
func (c *Config) soleVoter() raft.Configuration {
	self := raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(c.NodeID), Address: raft.ServerAddress(c.Address)}
	return raft.Configuration{Servers: []raft.Server{self}}
}
