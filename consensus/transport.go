package consensus

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/guard"
)

const (
	// raftConnPool is how many idle connections to each node are kept: for heartbeats, for entries, and one spare.
	raftConnPool = 3
	// raftCallsInFlight of 1 turns off the library's pipelining. Pipelining brings no measurable gain and can deadlock: if a
	// follower refuses a message, sender and receiver may wait for each other for ever, while heartbeats continue and nobody
	// elects another leader (hashicorp/raft issue 612, grafana/pyroscope pull 5518). And the transport must see every answer
	// in AppendEntries.
	raftCallsInFlight = 1
)

// transport is the library's, but addresses nodes by id as well, so that a connection reaches that very node. A node whose disk was
// wiped listens at its old address under a new id and has forgotten what it acknowledged: its vote must not count as the old
// one's.
type transport struct {
	*raft.NetworkTransport
	// prompt is for calls that are useless after Config.ElectionTimeout, votes for those that wait for the other node's disk.
	prompt, votes *raft.NetworkTransport
	// installs is for snapshots whose state was sent ahead.
	installs *raft.NetworkTransport
	streams  *streams
	// inbox has the messages for Raft: those of other nodes, and those that this one makes itself.
	inbox   chan raft.RPC
	replica *Replica
}

var _ raft.WithPreVote = transport{}

// idSeparator separates id and address in the addresses that the library dials.
const idSeparator = "@"

func nodeAt(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + idSeparator + address
}

// AppendEntries implements raft.Transport. After a success the library reads the node's address without a lock, which is a race while
// that address changes. So meanwhile the answer counts as lost, and the library sends the entries again.
func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := t.appendPatiently(raft.Server{ID: id, Address: target}, args, resp)
	if now := t.streams.configured(string(id), string(target)); err == nil && len(args.Entries) > 0 && now != string(target) {
		return fmt.Errorf("node %s is moving from %s to %s", id, target, now)
	}
	return err
}

// appendPatiently sends entries again while the guard has them wait, for as long as an unreachable node is dialled and for the same
// reason: the library's pause after many failures would keep a follower waiting when it is admitted. It has no such pause for heartbeats.
func (t transport) appendPatiently(to raft.Server, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	for deadline := time.Now().Add(dialPatience); ; {
		if args.Term == t.replica.impairment.resignedTerm.Load() {
			return errImpaired
		}
		held, err := t.appendPastBroken(to, args, resp)
		if !held || guard.IsHeartbeat(args) || time.Until(deadline) < dialInterval {
			return err
		}
		select {
		case <-time.After(dialInterval):
		case <-t.streams.closing:
			return err
		}
		if !t.replica.leads(args.Term) || t.streams.configured(string(to.ID), "") != string(to.Address) {
			return err
		}
	}
}

// appendPastBroken tries the next connection at once if a kept one has broken, as all have after the other node's restart. The library
// would wait for Config.CommitTimeout each time.
func (t transport) appendPastBroken(to raft.Server, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (held bool, err error) {
	send := func() error { return t.NetworkTransport.AppendEntries(to.ID, nodeAt(to.ID, to.Address), args, resp) }
	began := time.Now()
	for range raftConnPool + 1 {
		held, err = t.replica.guard.SendEntries(to, args.Term, resp, send)
		if held || err == nil || guard.IsHeartbeat(args) || time.Since(began) > t.replica.cfg.CommitTimeout {
			break
		}
	}
	return held, err
}

// SetHeartbeatHandler implements raft.Transport. The library handles heartbeats beside its main loop, so that a slow disk does
// not delay them. But one that changes role or term there races with that loop: a leader may append an entry under its
// successor's term, or an older term be written last. So these wait in line like any other message.
func (t transport) SetHeartbeatHandler(atOnce func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(heartbeat raft.RPC) {
		if !t.replica.guard.Admits(heartbeat) {
			return
		}
		r := t.streams.raft.Load()
		if r != nil && r.State() == raft.Follower && heartbeat.Command.(*raft.AppendEntriesRequest).Term == r.CurrentTerm() {
			atOnce(heartbeat)
			return
		}
		select {
		case t.inbox <- heartbeat:
		case <-t.streams.closing:
		}
	})
}

// RequestVote implements raft.Transport.
func (t transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := t.beforeVote(id, target, args.Term, args.LastLogTerm, args.LastLogIndex); err != nil {
		return err
	}
	return t.votes.RequestVote(id, nodeAt(id, target), args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if t.replica.impairment.abstains.Load() {
		return errImpaired
	}
	began := time.Now()
	if err := t.beforeVote(id, target, guard.AnyTerm, args.LastLogTerm, args.LastLogIndex); err != nil {
		return err
	}
	if err := t.replica.backing.check(args.Term, t.streams.raft.Load().ReloadableConfig().ElectionTimeout); err != nil {
		return err
	}
	err := t.votes.RequestPreVote(id, nodeAt(id, target), args, resp)
	if err == nil {
		t.replica.notePreVote(time.Since(began))
	}
	return err
}

// beforeVote is that of the guard, once the replica has started. The library begins to run before that.
func (t transport) beforeVote(id raft.ServerID, target raft.ServerAddress, term, lastTerm, lastIndex uint64) error {
	if t.streams.raft.Load() == nil {
		return errors.New("this node is still starting")
	}
	return t.replica.guard.BeforeVote(raft.Server{ID: id, Address: target}, term, lastTerm, lastIndex)
}

// InstallSnapshot implements raft.Transport. The reader from snapshotStore.Open is empty.
func (t transport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, _ io.Reader,
) error {
	if err := t.replica.guard.BeforeSnapshot(raft.Server{ID: id, Address: target}, args.Term); err != nil {
		return err
	}
	err := t.sendSnapshot(raft.Server{ID: id, Address: target}, *args, resp)
	if err != nil {
		t.replica.failedInstalls.Store(id, nil)
	} else {
		t.replica.failedInstalls.Delete(id)
		t.replica.holdLogFor(raft.Server{ID: id, Address: target}, args.Term)
	}
	return err
}

// TimeoutNow implements raft.Transport.
func (t transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.prompt.TimeoutNow(id, nodeAt(id, target), args, resp)
}

// newTransport starts the library's transports on the network.
func newTransport(r *Replica) transport {
	cfg, streams := &r.cfg, r.streams
	library := func(stream raft.StreamLayer, pool int, timeout time.Duration) *raft.NetworkTransport {
		return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:                  stream,
			MaxPool:                 pool,
			MaxRPCsInFlight:         raftCallsInFlight,
			Timeout:                 timeout,
			Logger:                  newRaftLogger(cfg.Logger),
			MsgpackUseNewTimeFormat: true,
		})
	}
	patient := library(streams, raftConnPool, 0) // Its connections watch their own progress instead.
	// A candidate waits for up to twice the timeout. Connections are not kept: most would be broken by the next election, and each
	// would cost a vote.
	prompt := library(promptStreams{streams, cfg.ElectionTimeout}, 0, 2*cfg.ElectionTimeout)
	votes := library(promptStreams{streams, 2 * cfg.ElectionTimeout}, 0, 2*longestElection*cfg.ElectionTimeout)
	installs := library(promptStreams{streams, dialPatience}, 0, installPatience)
	return transport{
		NetworkTransport: patient, prompt: prompt, votes: votes, installs: installs, streams: streams, replica: r,
		inbox: make(chan raft.RPC),
	}
}

// Close implements raft.WithClose.
func (t transport) Close() error {
	return errors.Join(t.NetworkTransport.Close(), t.prompt.Close(), t.votes.Close(), t.installs.Close())
}

// Consumer implements raft.Transport.
func (t transport) Consumer() <-chan raft.RPC { return t.inbox }

// forward passes on those messages of other nodes that the guard admits, until the replica ends.
func (t transport) forward(over <-chan struct{}) {
	from := t.NetworkTransport.Consumer()
	for {
		select {
		case message := <-from:
			if !t.replica.guard.Admits(message) {
				continue
			}
			select {
			case t.inbox <- t.replica.backing.watch(message, over):
			case <-over:
				return
			}
		case <-over:
			return
		}
	}
}
