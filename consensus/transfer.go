package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// A node that needs entries which the log no longer has gets the whole state. Raft's InstallSnapshot must know the size
// of that before its first byte, which for a state that changes takes a copy on the leader's disk. So the state goes
// ahead, on a connection of its own and while the leader goes on applying, and the snapshot only refers to it.
//
// What arrives is the state of one log index, at or after the snapshot's. It has only committed entries, so it does no
// harm that it is newer than Raft believes: the follower gets the entries in between through the log as well, and its
// state machine skips them. The follower's own state stays as it is until a whole, verified copy replaces it.
//
//  1. sendSnapshot asks how far the follower is. If that has applied the snapshot's log index, as when only the answer
//     to an earlier transfer was lost, steps 2 and 3 are left out.
//  2. sendState writes transferMark, by which the follower tells the connection from Raft's, and then the state
//     (StateStreamer.SendState).
//  3. receiveState has the follower build and verify its copy, keeps that in snapshotStore.ahead, and answers with
//     transferMark. It takes one state at a time.
//  4. sendSnapshot calls InstallSnapshot with sentAhead as the content, and the follower installs the copy. With a
//     copy or without, snapshotStore.install refuses the snapshot unless the state has then reached its log index.
//  5. The leader closes the connection. The follower discards the copy unless it has installed it.
//
// The leader keeps the front of its log during the transfer (snapshotStore.send), and afterwards while the follower
// gains on it (holdLogFor). Otherwise a long transfer would end behind the log, and call for the next one.
//
// A transfer is never resumed. If the leader loses its term, leaderWriter fails the next write, which frees the
// follower for the next leader's state. If the connection breaks or stalls, or no install follows within
// installPatience, the follower discards its copy, and the leader begins again. A follower that crashes before the
// install starts with its old state. snapshot.go says why a crash during the install is safe.

const (
	// transferMark is none of the library's message types, which count from 0.
	transferMark = 'S'
	sentAhead    = "the state was sent ahead\n"
	// installPatience bounds each wait in steps 3 and 4, from the last byte of the state on.
	installPatience = 2 * time.Minute
)

// StateStreamer sends a state while it changes. Its methods may overlap with all of StateMachine.
type StateStreamer interface {
	// SendState writes the state of one log index, which is at least the applied one at the call.
	SendState(ctx context.Context, to io.Writer) error
	// ReceiveState reads that up to its end, which the content must show, and leaves the current state as it is.
	ReceiveState(from io.Reader) (ReceivedState, error)
}

// ReceivedState is a state that has arrived whole.
type ReceivedState interface {
	// Install replaces the state machine's state, atomically and durably, and never overlaps with Apply. After an
	// error the old state is intact. A state that is older than the current one is ignored.
	Install() error
	// Discard frees the state, unless it is installed.
	Discard()
}

// sendSnapshot brings a node up to a snapshot's position.
func (t transport) sendSnapshot(
	to raft.Server, args raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
) error {
	r := t.replica
	address := nodeAt(to.ID, to.Address)
	ctx, cancel := context.WithTimeout(r.life.Context, r.cfg.NetworkTimeout)
	defer cancel()
	stats := r.askStats(ctx, []raft.Server{to})[to.ID]
	if stats == nil {
		return fmt.Errorf("node %s does not answer", to.ID)
	}
	if stats.GetAppliedIndex() < args.LastLogIndex { // Otherwise only the answer to an earlier transfer was lost.
		conn, err := t.streams.Dial(address, 0)
		if err != nil {
			return err
		}
		defer conn.Close()
		if err := r.sendState(conn, args.Term); err != nil {
			return fmt.Errorf("node %s did not get the state, and its log may say why: %w", to.ID, err)
		}
	}
	args.Size = int64(len(sentAhead))
	return t.installs.InstallSnapshot(to.ID, address, &args, resp, strings.NewReader(sentAhead))
}

// sendState returns once the other node has the state.
func (r *Replica) sendState(conn net.Conn, term uint64) error {
	mark := []byte{transferMark}
	if _, err := conn.Write(mark); err != nil {
		return err
	}
	if err := r.cfg.Streamer.SendState(r.life.Context, leaderWriter{conn, r, term}); err != nil {
		return err
	}
	return awaitByte(conn)
}

// awaitByte reads one byte, and closes the connection if that takes more than installPatience.
func awaitByte(conn net.Conn) error {
	timer := time.AfterFunc(installPatience, func() { _ = conn.Close() }) // The read reports it.
	defer timer.Stop()
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

// leaderWriter fails once this node no longer leads in a term, so that the next leader can send its state.
type leaderWriter struct {
	to      io.Writer
	replica *Replica
	term    uint64
}

// Write implements io.Writer.
func (w leaderWriter) Write(p []byte) (int, error) {
	if !w.replica.leads(w.term) {
		return 0, errors.New("this node is no longer the leader")
	}
	return w.to.Write(p)
}

// receiveState serves a connection that has begun with transferMark. It takes one state at a time, for the room's sake.
func (s *snapshotStore) receiveState(conn net.Conn, streamer StateStreamer) error {
	select {
	case s.receiving <- struct{}{}:
		defer func() { <-s.receiving }()
	default:
		return errors.New("another state is still arriving")
	}
	state, err := streamer.ReceiveState(&watchedConn{Conn: conn, meter: flow.NewMeter(conn), stallTimeout: s.stall})
	if err != nil {
		return err
	}
	defer state.Discard()
	s.setAhead(state)
	defer s.setAhead(nil) // It waits for an install that has begun.
	if _, err := conn.Write([]byte{transferMark}); err != nil {
		return err
	}
	_ = awaitByte(conn) // None comes: the leader closes the connection.
	return nil
}

func (s *snapshotStore) setAhead(state ReceivedState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ahead = state
}

// installAhead replaces the state by the one that was sent ahead. s.mu is held.
func (s *snapshotStore) installAhead() error {
	ahead := s.ahead
	if ahead == nil {
		return nil // The caller checks that this node's own state is far enough.
	}
	s.ahead = nil
	return ahead.Install()
}
