package consensus

import (
	"context"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// A leader tells its followers what is committed along with the next entries or, if there are none, after Config.CommitTimeout. Until
// then a follower does not apply entries that are already acknowledged, and reads there wait, longest on an idle cluster. But the
// leader's answer to ReadIndex contains its commit index as well. So the follower passes that on to its own Raft, as the message
// that the leader is going to send anyway: an AppendEntries without entries, following the committed one. The library
// accepts it only in its current term, and only if the log has that very entry with that term. Then all entries before it are the leader's, too
// (Raft's log matching property), and may be applied.
//
// A CommitTimeout short enough to do without this costs more: the leader sends such messages all the time.

// asksPerTimeout is how often a follower asks within Config.CommitTimeout, after which the leader tells it anyway.
const asksPerTimeout = 10

// askForCommits asks the leader about entries that neither later ones nor a read have shown to be committed, until ctx ends.
func (r *Replica) askForCommits(ctx context.Context) {
	for ctx.Err() == nil {
		appended := r.commitNotices.appended.Next()
		last, _ := r.storage.LastIndex() // A damaged log ends the replica elsewhere.
		for range asksPerTimeout {
			if !r.sleep(ctx, r.cfg.CommitTimeout/asksPerTimeout) || r.raft.CommitIndex() >= last || r.IsLeader() {
				break
			}
			asking, cancel := context.WithTimeout(ctx, r.cfg.ConfirmTimeout)
			_, _ = r.fetchIndex(asking) // Otherwise the leader tells it in its own time.
			cancel()
		}
		select {
		case <-appended:
		case <-ctx.Done():
		}
	}
}

// commitNotice is a committed entry that a leader told this node about.
type commitNotice struct {
	leader  raft.ServerID
	address raft.ServerAddress
	// term is that of both the leader and the entry.
	term, index uint64
}

// commitNotices passes the newest commitNotice on to Raft. Safe for concurrent use.
type commitNotices struct {
	logs  interface{ LastIndex() (uint64, error) }
	inbox chan<- raft.RPC
	over  <-chan struct{}
	// woken has a token if run may have something to do.
	woken chan struct{}
	// appended is raised when the log grows.
	appended loop.Signal

	mu     sync.Mutex
	newest commitNotice // index 0 for none
}

func newCommitNotices(logs interface{ LastIndex() (uint64, error) }, inbox chan<- raft.RPC, over <-chan struct{}) *commitNotices {
	return &commitNotices{logs: logs, inbox: inbox, over: over, woken: make(chan struct{}, 1)}
}

// add adds a notice.
func (n *commitNotices) add(told commitNotice) {
	n.mu.Lock()
	newer := told.term > n.newest.term || told.term == n.newest.term && told.index > n.newest.index
	if newer {
		n.newest = told
	}
	n.mu.Unlock()
	if newer {
		n.wake()
	}
}

// stored is called when entries were appended to the log.
func (n *commitNotices) stored() {
	n.appended.Raise()
	n.mu.Lock()
	waiting := n.newest.index > 0
	n.mu.Unlock()
	if waiting {
		n.wake()
	}
}

func (n *commitNotices) wake() { loop.Nudge(n.woken) }

// run passes each notice on as soon as its entry is in the log, until the replica ends.
func (n *commitNotices) run(r *raft.Raft) {
	for {
		select {
		case <-n.woken:
		case <-n.over:
			return
		}
		if told := n.take(r); told.index > 0 {
			n.tell(told)
		}
	}
}

// take returns the notice if its entry is in the log. It drops one that is out of date.
func (n *commitNotices) take(r *raft.Raft) commitNotice {
	last, err := n.logs.LastIndex()
	if err != nil {
		return commitNotice{} // a damaged log ends the replica elsewhere
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	told := n.newest
	_, leader := r.LeaderWithID()
	switch {
	case told.index <= r.CommitIndex(), told.term != r.CurrentTerm(), told.leader != leader:
		n.newest = commitNotice{}
		return commitNotice{}
	case told.index > last:
		return commitNotice{} // the entry has not arrived yet
	}
	n.newest = commitNotice{}
	return told
}

// tell passes a notice on to Raft and waits for the answer.
func (n *commitNotices) tell(told commitNotice) {
	answer := make(chan raft.RPCResponse, 1)
	message := raft.RPC{RespChan: answer, Command: &raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(told.leader), Addr: []byte(told.address),
		Term:         told.term,
		PrevLogEntry: told.index, PrevLogTerm: told.term, LeaderCommitIndex: told.index,
	}}
	select {
	case n.inbox <- message:
	case <-n.over:
		return
	}
	select {
	case <-answer: // Raft refuses a notice that is out of date
	case <-n.over:
	}
}
