package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

// snapshotSink receives a snapshot: only its position if it was taken here, the whole state if the leader sends it.
type snapshotSink struct {
	store *snapshotStore
	meta  raft.SnapshotMeta
	taken bool // on this node
	known bool // this node has the same snapshot already
	file  *os.File
	timer *time.Timer // fires when the leader's stream stalls
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Write takes a piece of the state that the leader sends.
func (s *snapshotSink) Write(p []byte) (int, error) {
	if s.file == nil && !s.known {
		if err := s.begin(); err != nil {
			return 0, err
		}
		s.timer = time.AfterFunc(s.store.stall, s.store.onStall)
	}
	s.timer.Reset(s.store.stall)
	if s.known {
		return len(p), nil
	}
	return s.file.Write(p)
}

// begin creates the file, unless this node has everything in the snapshot. If the answer to a snapshot gets lost, the leader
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
	switch {
	case r != nil && r.Index > s.meta.Index, has && last > s.meta.Index:
		// Otherwise the library would read the rest of the stream, however long that takes.
		s.store.onStall()
		return fmt.Errorf("receive snapshot at log index %d: %w", s.meta.Index, errNotNeeded)
	case recorded:
		s.known = true
		return nil
	}
	if s.file, err = os.Create(filepath.Join(s.store.dir, incomingFile)); err != nil {
		return fmt.Errorf("receive snapshot: %w", err)
	}
	return nil
}

// Close records a snapshot that was taken here, and makes one from the leader ready to be restored.
func (s *snapshotSink) Close() error {
	if s.taken {
		return s.store.keep(&s.meta)
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	if !s.known {
		if s.file == nil {
			return errors.New("receive snapshot: the stream is empty")
		}
		info, err := s.file.Stat()
		if err := errors.Join(err, s.file.Sync(), s.file.Close()); err != nil {
			return fmt.Errorf("receive snapshot: %w", err)
		}
		s.meta.Size = info.Size()
	}
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.incoming, s.store.known = &s.meta, s.known
	return nil
}

// Cancel deletes the snapshot.
func (s *snapshotSink) Cancel() error {
	if s.timer != nil {
		s.timer.Stop()
	}
	if s.file == nil {
		return nil
	}
	if err := errors.Join(s.file.Close(), os.Remove(s.file.Name())); err != nil {
		return fmt.Errorf("delete incoming snapshot: %w", err)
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
