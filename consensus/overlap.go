package consensus

import (
	"errors"
	"math"
	"slices"

	"github.com/hashicorp/raft"
)

// The library sends entries only when the leader's log has them, so a command would wait for two syncs, one after the other.
// Raft allows them to overlap: a leader's append returns at once here, and the library sends
// the entries from its cache. It then counts the leader among those who have them, which two rules make true in time:
//
//   - A follower's answer reaches the library only when the entries are durable here too. With another voter in the group,
//     nothing is committed without such an answer.
//   - Every other write waits for the append. So it is over before this node records a later term, and with that before
//     it votes, or tells another leader what it has.

// errAppendFailed is what those get who waited for an append that has ended the replica.
var errAppendFailed = errors.New("an append to the Raft log has failed")

// runningAppend is an append that may not be durable yet.
type runningAppend struct {
	first uint64
	done  chan struct{}
	// durable is valid once done is closed.
	durable bool
}

// append appends entries. It returns before they are durable only if they are commands and mayOverlap says so.
func (d *disk) append(entries []*raft.Log, mayOverlap func() bool) {
	d.awaitAppend()
	a := &runningAppend{first: entries[0].Index, done: make(chan struct{})}
	d.appending.Store(a)
	run := func() {
		defer close(a.done)
		d.writeNow("append to the Raft log", func() error { return d.StoreLogs(entries) })
		a.durable = true
	}
	// A configuration may leave this node as the only voter.
	if !slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) && mayOverlap != nil && mayOverlap() {
		go run()
	} else {
		run()
	}
}

// leadsOthers reports whether this node leads, and can't commit without another one.
func (r *Replica) leadsOthers() bool {
	return r.streams.raft.Load() != nil && r.IsLeader() && r.otherVoters() > 0
}

// awaitDurable returns nil once all is durable that was appended up to a log index.
func (d *disk) awaitDurable(index uint64) error {
	if a := d.appending.Load(); a != nil && a.first <= index {
		if <-a.done; !a.durable {
			return errAppendFailed
		}
	}
	return nil
}

// awaitAppend waits for the running append. It does not return if that fails.
func (d *disk) awaitAppend() {
	if err := d.awaitDurable(math.MaxUint64); err != nil {
		d.life.fail(err)
	}
}

// LastIndex implements raft.LogStore.
func (d *disk) LastIndex() (uint64, error) {
	if err := d.awaitDurable(math.MaxUint64); err != nil {
		return 0, err
	}
	return d.diskLog.LastIndex()
}

// GetLog implements raft.LogStore.
func (d *disk) GetLog(index uint64, entry *raft.Log) error {
	if err := d.awaitDurable(index); err != nil {
		return err
	}
	return d.diskLog.GetLog(index, entry)
}

// Close closes the log.
func (d *disk) Close() error {
	_ = d.awaitDurable(math.MaxUint64) // It has told of its failure.
	return d.diskLog.Close()
}
