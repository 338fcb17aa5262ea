package consensus

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotSink receives the position of a snapshot, which was taken here or comes from the leader.
type snapshotSink struct {
	store *snapshotStore
	meta  raft.SnapshotMeta
	taken bool        // on this node
	known bool        // this node has the same snapshot already
	timer *time.Timer // fires when the leader's stream stalls
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Write discards what the leader sends. The state has gone ahead (transfer.go), and snapshotStore.install checks that.
func (s *snapshotSink) Write(p []byte) (int, error) {
	if s.timer == nil {
		if err := s.begin(); err != nil {
			return 0, err
		}
		s.timer = time.AfterFunc(s.store.stall, s.store.onStall)
	}
	s.timer.Reset(s.store.stall)
	return len(p), nil
}

// begin finds out whether this node has everything in the snapshot. If the answer to a snapshot gets lost, the leader
// sends it again, and has to be told that it was received. A snapshot that is behind this node is a late one. Installing it
// would drop entries that this node has acknowledged since, and that may be committed because of that.
func (s *snapshotSink) begin() error {
	logs := s.store.logs
	last, err := logs.LastIndex()
	if err != nil {
		return fmt.Errorf("receive snapshot: %w", err)
	}
	r := logs.Record()
	recorded := r != nil && r.Index == s.meta.Index
	var entry raft.Log
	has := recorded || logs.GetLog(s.meta.Index, &entry) == nil && entry.Term == s.meta.Term
	if r != nil && r.Index > s.meta.Index || has && last > s.meta.Index {
		// Otherwise the library would read the rest of the stream, however long that takes.
		s.store.onStall()
		return fmt.Errorf("receive snapshot at log index %d: %w", s.meta.Index, errNotNeeded)
	}
	s.known = recorded
	return nil
}

// Close records a snapshot that was taken here, and makes one from the leader ready to be restored.
func (s *snapshotSink) Close() error {
	if s.taken {
		return s.store.keep(&s.meta)
	}
	if s.timer == nil {
		return errors.New("receive snapshot: the stream is empty")
	}
	s.timer.Stop()
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.incoming, s.store.known = &s.meta, s.known
	return nil
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	if s.timer != nil {
		s.timer.Stop()
	}
	return nil
}

// takenSnapshot is the state machine's snapshot for Raft when it wants to truncate the log. It has no content: the state is on disk.
type takenSnapshot struct{}

// Persist implements raft.FSMSnapshot. Raft closes the sink.
func (takenSnapshot) Persist(sink raft.SnapshotSink) error {
	sink.(*snapshotSink).taken = true
	return nil
}

// Release implements raft.FSMSnapshot.
func (takenSnapshot) Release() {}
