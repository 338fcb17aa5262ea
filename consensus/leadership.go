package consensus

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leadership is the term that this node leads and has opened.
//
// A new leader has all committed entries but does not know which ones are committed until one of its own term is (Ongaro's
// thesis, section 6.4). Until then it must not answer reads. Raft's own no-op does not reach the state machine, so the
// replica proposes an empty command. When the state machine has applied that, the term is open.
type leadership struct {
	mu      sync.Mutex // guards both
	term    uint64     // 0 if none
	changed chan struct{}
}

func newLeadership() *leadership { return &leadership{changed: make(chan struct{})} }

// set publishes the open term, or 0 when leadership is lost.
func (l *leadership) set(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term != term {
		l.term = term
		close(l.changed)
		l.changed = make(chan struct{})
	}
}

// get returns the open term and a channel that is closed when the term changes.
func (l *leadership) get() (term uint64, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.term, l.changed
}

// watchLeadership opens each term that this node leads, until ctx ends.
func (r *Replica) watchLeadership(ctx context.Context) {
	defer r.lead.set(0)
	for {
		r.followLeadership(ctx)
		// LeaderCh keeps only the latest change, but never loses that one. The retry is for a term that this node still
		// leads and could not open, as after a failed transfer.
		var retry <-chan time.Time
		if open, _ := r.lead.get(); open == 0 && r.IsLeader() {
			retry = time.After(retryInterval)
		}
		select {
		case <-r.raft.LeaderCh():
		case <-retry:
		case <-ctx.Done():
			return
		case <-r.life.Over:
			return
		}
	}
}

// followLeadership brings r.lead in line with Raft.
func (r *Replica) followLeadership(ctx context.Context) {
	open, _ := r.lead.get()
	leads := r.raft.State() == raft.Leader
	if open != 0 && (!leads || r.raft.CurrentTerm() != open) {
		r.log.Info().Uint64("term", open).Msg("leadership lost")
		r.lead.set(0)
		open = 0
	}
	if !leads || open != 0 {
		return
	}
	// There is no timeout. While Apply waits, further attempts would only fill Raft's queue, until it blocks elections.
	opened, err := r.appendEntry(ctx, nil)
	if err != nil {
		r.log.Debug().Err(err).Msg("first entry of the term not committed")
		return
	}
	r.log.Info().Uint64("term", opened.term).Uint64("index", opened.index).Msg("leadership won")
	r.lead.set(opened.term)
}

// awaitOpen waits while this node leads a term that is not open yet. Readers come as soon as they hear of a new leader, and a
// refusal would cost each of them a retryInterval.
func (r *Replica) awaitOpen(ctx context.Context) error {
	for {
		term, changed := r.lead.get()
		if term != 0 || !r.IsLeader() {
			return nil
		}
		if err := r.pause(ctx, changed); err != nil {
			return fmt.Errorf("%w of a term whose first entry is applied: %w", ErrNotLeader, err)
		}
	}
}

// leads reports whether this node still leads the term, as far as it knows.
func (r *Replica) leads(term uint64) bool {
	return term != 0 && r.raft.CurrentTerm() == term && r.raft.State() == raft.Leader
}

// WhileLeader runs f whenever this node leads, until ctx ends; then it returns
// nil, or ErrClosed if the replica ended first. f's context is cancelled when
// leadership is lost, and f must then return; another node may lead by then
// already, so what f does must be safe to do twice. If f returns before that, it
// is not run again in the same term.
func (r *Replica) WhileLeader(ctx context.Context, f func(ctx context.Context)) error {
	for {
		term, changed := r.lead.get()
		if term != 0 {
			r.leadWith(ctx, changed, f)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		case <-r.life.Over:
			return ErrClosed
		}
	}
}

// leadWith runs f until it returns, and cancels its context when lost is closed.
func (r *Replica) leadWith(ctx context.Context, lost <-chan struct{}, f func(ctx context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // ends with leadWith
		select {
		case <-lost:
		case <-r.life.Over:
		case <-ctx.Done():
		}
		cancel()
	}()
	f(ctx)
}

// watchElections raises r.election when Raft learns of a new leader or loses the old one.
func (r *Replica) watchElections() {
	changes := make(chan raft.Observation, 1) // one wakes as many as ten
	r.raft.RegisterObserver(raft.NewObserver(changes, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	}))
	go func() { // ends with the replica
		for {
			select {
			case <-changes:
				r.noteLeader()
				r.election.Raise()
				r.endLeaderCalls()
			case <-r.life.Over:
				r.endLeaderCalls()
				return
			}
		}
	}()
}

// leaderCalls are the running calls to a leader. Safe for concurrent use.
type leaderCalls struct {
	mu sync.Mutex // guards to
	// to has the id of the node that each call went to.
	to map[*context.CancelFunc]string
}

// whileLedBy returns a context that ends when this node no longer considers that node the leader: calls to it will hardly be
// answered.
func (r *Replica) whileLedBy(ctx context.Context, id string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	calls := &r.leaderCalls
	calls.mu.Lock()
	defer calls.mu.Unlock()
	calls.to[&cancel] = id
	if !r.isLedBy(id) {
		cancel()
	}
	return ctx, func() {
		cancel()
		calls.mu.Lock()
		defer calls.mu.Unlock()
		delete(calls.to, &cancel)
	}
}

// endLeaderCalls ends the calls to nodes that lead no more.
func (r *Replica) endLeaderCalls() {
	r.leaderCalls.mu.Lock()
	defer r.leaderCalls.mu.Unlock()
	for cancel, id := range r.leaderCalls.to {
		if !r.isLedBy(id) {
			(*cancel)()
		}
	}
}

func (r *Replica) isLedBy(id string) bool {
	leader, _ := r.Leader()
	return leader == id && !r.isOver()
}

// pause waits a moment, or until changed is closed. It returns an error when there is no point in trying again.
func (r *Replica) pause(ctx context.Context, changed <-chan struct{}) error {
	select {
	case <-time.After(retryInterval):
		return nil
	case <-changed:
		return nil
	case <-r.life.Over:
		return ErrClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
