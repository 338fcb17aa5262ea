package consensus

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// errBacking is why a node neither asks for pre-votes nor gives one, for now.
var errBacking = errors.New("an election for that term is under way")

// backing keeps a second candidate out of an election that has begun. On a slow disk a candidate takes seconds to store its term and
// vote before it asks for the real vote, and each node whose timeout ends meanwhile would split the vote. So a node that has just given
// its pre-vote for a term asks for none, and one that has just entered a term gives none.
//
// Only the first pre-vote for a term counts, so a candidate that can't win delays the others by one election timeout, and no more.
// Safe for concurrent use.
type backing struct {
	// hasJustEntered reports whether this node is in that term, and has stored it or its vote within the election timeout.
	hasJustEntered func(term uint64) bool

	mu    sync.Mutex // guards both
	term  uint64
	since time.Time
}

// watch returns the message, changed so that a granted pre-vote is noted or refused on its way back, unless over is closed before.
func (b *backing) watch(message raft.RPC, over <-chan struct{}) raft.RPC {
	request, ok := message.Command.(*raft.RequestPreVoteRequest)
	if !ok {
		return message
	}
	asker, answers := message.RespChan, make(chan raft.RPCResponse, 1)
	message.RespChan = answers
	go func() { // ends with the answer, or with the replica
		select {
		case answer := <-answers:
			if response, ok := answer.Response.(*raft.RequestPreVoteResponse); ok && response.Granted {
				answer.Error = b.grant(request.Term)
			}
			asker <- answer // It has room for one.
		case <-over:
		}
	}()
	return message
}

// grant notes a pre-vote, or returns errBacking.
func (b *backing) grant(term uint64) error {
	if b.hasJustEntered(term) {
		return errBacking
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if term > b.term {
		b.term, b.since = term, time.Now()
	}
	return nil
}

// yield leaves the election for a term to another candidate, as if that had just got this node's pre-vote.
func (b *backing) yield(term uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term >= b.term {
		b.term, b.since = term, time.Now()
	}
}

// check returns errBacking if another candidate for that term has got this node's pre-vote within the timeout.
func (b *backing) check(term uint64, timeout time.Duration) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term <= b.term && time.Since(b.since) < timeout {
		return errBacking
	}
	return nil
}

// hasJustEntered is that of backing.
func (r *Replica) hasJustEntered(term uint64) bool {
	stored := r.storage.Stable.StoredAt.Load()
	return term == r.raft.CurrentTerm() && stored != nil && time.Since(*stored) < r.raft.ReloadableConfig().ElectionTimeout
}
