package consensus

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
)

// The cost of a snapshot does not depend on the size of the state, because the state machine is on disk. Taking one only
// writes a record (logstore.Record) of a log index that the state has reached; the log before it may then be truncated. The state
// itself is streamed only to a node that is behind the log, as it is by then, which is beyond the record. That node gets the
// entries in between through the log as well, and its state machine skips them.
//
// Installing a snapshot takes these steps. A crash after any of them is safe:
//
//  1. The state arrives ahead of the snapshot (transfer.go). A crash discards it, and the leader sends it again.
//  2. ReceivedState.Install replaces the state, which is then ahead of log and record. All that it has is committed, so nothing
//     is lost or wrong. The leader sends the snapshot again, or the entries, which are skipped.
//  3. The record is replaced. The log may still have entries before the record that were never committed; Open drops them
//     (logstore.Open).
//  4. The log is deleted, from its end to its beginning.

// incomingFile is what a crash of a release up to 0.7.0 leaves of a snapshot that was being received.
const incomingFile = "incoming"

// incomingID is the id of a snapshot from the leader.
const incomingID = "incoming"

// errNotNeeded refuses a snapshot that is behind this node.
var errNotNeeded = errors.New("this node is ahead of the snapshot")

// snapshotStore implements raft.SnapshotStore.
type snapshotStore struct {
	dir  string
	sm   StateMachine
	logs *logstore.Store
	life *life.Life
	// stall is how long an incoming stream may pause. Raft's main loop waits for the stream, without a limit of its own.
	stall time.Duration
	// onStall closes all incoming connections, the stream's among them.
	onStall func()
	// awaited waits until a node that needs the state is reachable.
	awaited func()
	// receiving has a token while a state arrives ahead of its snapshot.
	receiving chan struct{}

	mu       sync.Mutex // guards what follows, and calls of logs.SaveRecord
	incoming *raft.SnapshotMeta
	known    bool // this node has the incoming snapshot already
	ahead    ReceivedState
	outgoing map[*outgoing]struct{}
	swapping bool // the state is being replaced

	// installing is set while the mark of logstore.BeginInstall may exist.
	installing atomic.Bool
}

// caughtUp is called when the state has applied an entry of the log, which is then no longer behind the state, as it may be
// after an install. An error is final.
func (s *snapshotStore) caughtUp() error {
	if !s.installing.Swap(false) {
		return nil
	}
	return logstore.EndInstall(s.dir)
}

// Create implements raft.SnapshotStore, for snapshots taken here and those from the leader. The use of the sink shows which one
// it is.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, servers raft.Configuration,
	serversIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &snapshotSink{store: s, meta: raft.SnapshotMeta{
		Version: version, ID: incomingID, Index: index, Term: term,
		Configuration: servers, ConfigurationIndex: serversIndex,
	}}, nil
}

// List implements raft.SnapshotStore: there is one snapshot at most.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	r := s.logs.Record()
	if r == nil {
		return nil, nil
	}
	return []*raft.SnapshotMeta{r.Meta()}, nil
}

// Open implements raft.SnapshotStore. Raft opens the incoming snapshot to restore it, and any other to send the state.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == incomingID {
		return s.received()
	}
	s.awaited()
	return s.send(id)
}

// send returns the position to send, and keeps the log after it until the stream is closed. The transport sends the
// state ahead. The record may be newer than the one with that id, which does no harm.
func (s *snapshotStore) send(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.logs.Record()
	if r == nil || s.swapping {
		return nil, nil, fmt.Errorf("open snapshot %s: not found", id)
	}
	out := &outgoing{store: s}
	s.outgoing[out] = struct{}{}
	s.logs.Held.Add(1)
	return r.Meta(), out, nil
}

// received opens the incoming snapshot.
func (s *snapshotStore) received() (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming == nil {
		return nil, nil, errors.New("open snapshot: none was received")
	}
	return s.incoming, io.NopCloser(strings.NewReader("")), nil
}

// keep records a snapshot that Raft took on this node. The state is synced first, since Raft truncates the log afterwards.
func (s *snapshotStore) keep(meta *raft.SnapshotMeta) error {
	if err := s.sm.Sync(); err != nil {
		s.life.Fail(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.logs.Record(); r != nil && r.Index >= meta.Index {
		return nil // nothing new, and r.Installed must be kept
	}
	return s.logs.SaveRecord(&logstore.Record{Index: meta.Index, Term: meta.Term, Servers: meta.Configuration, ServersIndex: meta.ConfigurationIndex})
}

// install replaces the state by the incoming one and then records it. It returns nil and no error if there was nothing to do.
func (s *snapshotStore) install() (*logstore.Record, error) {
	s.closeOutgoing()
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.swapping = false }()
	meta := s.incoming
	if meta == nil {
		return nil, errors.New("install snapshot: none was received")
	}
	s.incoming = nil
	if s.known {
		// Raft deletes the log as after any other install, so the record has to say that this was one. A log that ends before a
		// snapshot taken on this node would count as lost, and the node would not start.
		r := *s.logs.Record()
		r.Installed = true
		err := s.sm.Sync()
		if err == nil {
			err = s.logs.SaveRecord(&r)
		}
		if err != nil {
			s.life.Fail(err)
		}
		return nil, nil
	}
	if err := logstore.BeginInstall(s.dir); err != nil {
		return nil, err
	}
	s.installing.Store(true)
	if err := s.installAhead(); err != nil {
		return nil, fmt.Errorf("install snapshot: %w", err)
	}
	if index, _ := s.sm.Applied(); index < meta.Index {
		return nil, fmt.Errorf("install snapshot: %w: its state is at log index %d, not at %d", ErrStateBehind, index, meta.Index)
	}
	if err := s.sm.Sync(); err != nil { // Install keeps the old state if that is newer
		s.life.Fail(err)
	}
	r := &logstore.Record{Index: meta.Index, Term: meta.Term, Servers: meta.Configuration, ServersIndex: meta.ConfigurationIndex, Installed: true}
	if err := s.logs.SaveRecord(r); err != nil {
		s.life.Fail(err) // state and record differ until a restart
	}
	return r, nil
}

// closeOutgoing ends the snapshots for other nodes and allows no new ones: this node no longer leads, and its state and
// log are about to be replaced.
func (s *snapshotStore) closeOutgoing() {
	s.mu.Lock()
	s.swapping = true
	open := slices.Collect(maps.Keys(s.outgoing))
	s.mu.Unlock()
	for _, out := range open {
		_ = out.Close() // It never fails.
	}
}

// outgoing is a snapshot on its way to another node. It has no content, and keeps the log until it is closed.
type outgoing struct {
	store *snapshotStore
}

// Read implements io.Reader.
func (*outgoing) Read([]byte) (int, error) { return 0, io.EOF }

// Close implements io.Closer. It may be called more than once.
func (o *outgoing) Close() error {
	o.store.mu.Lock()
	defer o.store.mu.Unlock()
	if _, isOpen := o.store.outgoing[o]; isOpen {
		delete(o.store.outgoing, o)
		o.store.logs.Held.Add(-1)
	}
	return nil
}
