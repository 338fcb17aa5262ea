package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/proto"
)

// Any node answers reads from its own state, which may lag, and a leader may have been deposed without knowing it.
// Reads are linearizable all the same: each first gets a read index, a log index that covers all that was acknowledged
// before the read began, and waits until this node has applied it. That writes nothing to the log, and trusts no clock.
//
// The leader's commit index is such an index if a majority of the voters is still in the leader's term after the read
// began. No later leader can have been elected by then, because its electors would be in a later term. The library's
// VerifyLeader does not prove that: it counts nodes without a vote, and answers sent before the call.
//
//  1. ReadIndex joins the next round of localReads. Concurrent readers share a round, but never one that has begun,
//     since its answer may be older than their call (rounds.join).
//  2. fetchIndex asks the leader, which may be this node. A new leader answers only once it has applied an entry of its
//     own term, because it does not know before what is committed (awaitOpen).
//  3. A follower sends its term along, which stands for its answer. If it and the leader are a majority of the voters,
//     as two of three are, witnessedIndex returns the commit index at once.
//  4. Otherwise the question joins a round of leaderReads. There provenIndex notes the commit index, and confirm asks
//     the voters for their terms: a bare majority first, another voter for each refusal, and all after confirmHedge.
//  5. A follower passes the index on to its own Raft, which need not wait to hear that it is committed
//     (commitnotice.go). ReadIndex returns when the state machine has applied it.
//
// When the leader changes, calls to the old one are cancelled (whileLedBy) or refused, and ReadIndex tries again until
// Config.ReadTimeout. An index that was already returned stays valid, since its entry is committed. A leader that is
// cut off finds no majority, so its reads fail instead of returning old data. A crash loses only the reads that wait,
// and a voter comes back with its term. One that knows it was rolled back may have forgotten a term, and so neither
// confirms a leader nor proves an index (guard.CheckSound).

// ReadIndex returns when the local state machine shows everything that was acknowledged on any node before the call. It
// works on any node, and waits up to Config.ReadTimeout for a leader. Errors: ErrNoQuorum, ErrBehind.
func (r *Replica) ReadIndex(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadTimeout)
	defer cancel()
	for {
		elected := r.election.Next() // Taken before the attempt, so that pause sees an election during it.
		index, err := r.localReads.join(ctx)
		if err == nil {
			r.lastReadIndex.Store(index)
			err = r.applied.wait(ctx, index)
		}
		if err == nil {
			return nil
		}
		if ended := r.pause(ctx, elected); ended != nil {
			cause := ErrNoQuorum
			if r.Lag() > 0 {
				cause = ErrBehind
			}
			return fmt.Errorf("read index: %w: %w (%w)", cause, ended, err)
		}
	}
}

// Lag returns how many log entries this node has yet to apply for its latest read. It is 0 without a leader, since reads then wait
// for a quorum.
func (r *Replica) Lag() uint64 {
	if !r.IsLed() {
		return 0
	}
	needed := r.lastReadIndex.Load()
	return needed - min(needed, r.applied.index())
}

// fetchIndex gets a read index from the leader, which may be this node.
func (r *Replica) fetchIndex(ctx context.Context) (uint64, error) {
	if r.isOver() {
		return 0, ErrClosed
	}
	if err := r.awaitOpen(ctx); err != nil {
		return 0, err
	}
	if r.IsLeader() {
		return r.leaderReads.join(ctx)
	}
	id, address := r.Leader()
	if id == "" || id == r.cfg.NodeID {
		return 0, fmt.Errorf("%w: this node knows no leader", ErrNotLeader)
	}
	conn, err := r.network.Conn(address)
	if err != nil {
		return 0, fmt.Errorf("connect to leader %s: %w", id, err)
	}
	ctx, cancel := r.whileLedBy(ctx, id)
	defer cancel()
	// The term is read after all waiting readers have called ReadIndex.
	request := &proto.ReadIndexRequest{Term: r.raft.CurrentTerm(), NodeId: r.cfg.NodeID}
	if r.guard.CheckSound() != nil {
		request.Term = 0 // This node confirms no leader.
	}
	response, err := proto.NewConsensusClient(conn).ReadIndex(ctx, request)
	if err != nil {
		return 0, fmt.Errorf("ask leader %s for read index: %w", id, err)
	}
	r.commitNotices.add(commitNotice{leader: raft.ServerID(id), address: raft.ServerAddress(address), term: response.Term, index: response.Index})
	return response.Index, nil
}

// provenIndex notes this node's commit index, and returns it once a majority has confirmed that the node still led then.
func (r *Replica) provenIndex(ctx context.Context) (uint64, error) {
	term, _ := r.lead.get()
	if !r.leads(term) {
		return 0, fmt.Errorf("%w of a term whose first entry is applied", ErrNotLeader)
	}
	if err := r.guard.CheckSound(); err != nil {
		return 0, err
	}
	index := r.raft.CommitIndex()
	if err := r.confirm(ctx, term); err != nil {
		return 0, err
	}
	if !r.leads(term) {
		return 0, fmt.Errorf("%w any more", ErrNotLeader)
	}
	return index, nil
}

// witnessedIndex is provenIndex for another node that sent its term with the question. If the two are a majority of the voters, as
// in a group of three, no others are asked. Otherwise it returns 0.
func (r *Replica) witnessedIndex(node string, term uint64) uint64 {
	ownTerm, _ := r.lead.get()
	leadsThatTerm := ownTerm == term && r.leads(term)
	if node == r.cfg.NodeID || !leadsThatTerm || r.guard.CheckSound() != nil {
		return 0
	}
	index := r.raft.CommitIndex()
	agree, others, needed := r.electorate()
	if slices.ContainsFunc(others, func(s raft.Server) bool { return string(s.ID) == node }) {
		agree++
	}
	if agree < needed || !r.leads(term) {
		return 0
	}
	return index
}

// electorate returns this node's own vote, 1 or 0, the other voters, and the size of a majority.
func (r *Replica) electorate() (own int, others []raft.Server, needed int) {
	for _, server := range r.servers() {
		switch {
		case server.Suffrage != raft.Voter:
		case server.ID == raft.ServerID(r.cfg.NodeID):
			own = 1
		default:
			others = append(others, server)
		}
	}
	return own, others, (own+len(others))/2 + 1
}

// confirmHedge is how long the leader waits for the answers of a bare majority before it asks the other voters as well.
const confirmHedge = 10 * time.Millisecond

// confirm returns nil when a majority of the voters has answered that it is in that term. It first asks only as many voters as it
// needs, starting with those that answered last.
func (r *Replica) confirm(ctx context.Context, term uint64) error {
	agree, others, needed := r.electorate()
	voters := agree + len(others)
	if voters > 0 && agree >= needed {
		return nil
	}
	r.responders.sort(others)
	ctx, cancel := context.WithCancel(ctx) // slow answers are not needed
	defer cancel()
	type answer struct {
		voter raft.ServerID
		err   error
	}
	answers := make(chan answer, len(others))
	asked := 0
	ask := func(count int) {
		for ; asked < min(count, len(others)); asked++ {
			server := others[asked]
			go func() { answers <- answer{server.ID, r.askTerm(ctx, server, term)} }() // ends with ctx
		}
	}
	ask(needed - agree)
	hedge := time.NewTimer(confirmHedge)
	defer hedge.Stop()
	var refusals []error
	for len(refusals)+needed <= voters { // while a majority is still possible
		select {
		case one := <-answers:
			if one.err != nil {
				refusals = append(refusals, one.err)
				ask(asked + 1)
				continue
			}
			r.responders.note(one.voter)
			agree++
			if agree >= needed {
				return nil
			}
		case <-hedge.C:
			ask(len(others))
		}
	}
	return fmt.Errorf("%w: %d of %d voters confirmed term %d: %w", ErrNoQuorum, agree, voters, term, errors.Join(refusals...))
}

// responders remembers the order in which voters answered last. Safe for concurrent use.
type responders struct {
	mu    sync.Mutex // guards what follows
	count uint64
	last  map[raft.ServerID]uint64
}

// note records an answer of a voter.
func (r *responders) note(id raft.ServerID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = make(map[raft.ServerID]uint64)
	}
	r.count++
	r.last[id] = r.count
}

// sort puts those first that answered most recently.
func (r *responders) sort(voters []raft.Server) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.SortStableFunc(voters, func(a, b raft.Server) int { return cmp.Compare(r.last[b.ID], r.last[a.ID]) })
}

// askTerm returns nil if a voter answers that it is in that term. Another node at the voter's address does not count.
func (r *Replica) askTerm(ctx context.Context, voter raft.Server, term uint64) error {
	conn, err := r.connTo(voter)
	if err != nil {
		return fmt.Errorf("connect to voter %s: %w", voter.ID, err)
	}
	response, err := proto.NewConsensusClient(conn).ConfirmTerm(ctx, &proto.ConfirmTermRequest{Term: term})
	if err != nil {
		return fmt.Errorf("ask voter %s for its term: %w", voter.ID, err)
	}
	if response.NodeId != string(voter.ID) || response.Term != term {
		return fmt.Errorf("voter %s: node %q answered, in term %d", voter.ID, response.NodeId, response.Term)
	}
	return nil
}

// rounds lets concurrent callers share one question. A caller that arrives during a round waits for the next one, because the answer
// must be newer than the call.
type rounds struct {
	timeout time.Duration
	ask     func(ctx context.Context) (uint64, error)

	mu      sync.Mutex // guards what follows
	next    *round     // nil if nobody waits
	running bool
	closed  bool
	done    sync.WaitGroup // the goroutine that runs the rounds
}

// round is one question and its answer.
type round struct {
	done  chan struct{} // closed when index and err are set
	index uint64
	err   error
}

// join returns the answer of a round that begins after the call.
func (s *rounds) join(ctx context.Context) (uint64, error) {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return 0, ErrClosed
	}
	if s.next == nil {
		s.next = &round{done: make(chan struct{})}
	}
	mine := s.next
	if !s.running {
		s.running = true
		s.done.Go(s.run)
	}
	s.mu.Unlock()
	select {
	case <-mine.done:
		return mine.index, mine.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

// run runs rounds as long as somebody waits.
func (s *rounds) run() {
	for {
		runtime.Gosched() // Requests that have arrived together get to share the round.
		s.mu.Lock()
		current := s.next
		s.next = nil
		s.running = current != nil
		s.mu.Unlock()
		if current == nil {
			return
		}
		// Callers have their own deadlines. This one bounds how long a lost answer delays the next round.
		ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
		current.index, current.err = s.ask(ctx)
		cancel()
		close(current.done)
	}
}

// close makes join fail, and returns when no round is running.
func (s *rounds) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.done.Wait()
}
