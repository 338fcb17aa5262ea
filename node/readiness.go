package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator"
)

const (
	// readinessInterval is the pause between two linearizable reads, which show that this node
	// can serve everything.
	readinessInterval = 2 * time.Second
	// readinessRetry is the pause after one that failed.
	readinessRetry = 100 * time.Millisecond
	// readinessGrace is how long the node stays ready after the last such read. It outlasts an
	// election, during which requests wait, so that a balancer does not drop all nodes at once.
	readinessGrace = 12 * time.Second
	// cutOffAfter is how long such reads may go unanswered because of an election.
	cutOffAfter = 3 * time.Second
	// stuckAfter is how long they may wait for the node's own state before another node should lead.
	stuckAfter = 10 * time.Second
)

// readiness knows what this node can serve at the moment.
type readiness struct {
	readIndex func(context.Context) error
	// lag returns how many log entries such a read waits for; nil for none.
	lag func() uint64
	// crowded says why clients are better off on another node; nil for never.
	crowded func() error
	// impaired returns what is wrong with this node's network; nil for never.
	impaired func() error
	// halted returns at which log entry this node has halted; nil for never.
	halted func() error
	// outdated reports whether the state is below metadata.ServedLevel; nil for never.
	outdated func() bool
	// uncertified reports whether the node has yet to issue its certificate for clients; nil for never.
	uncertified func() bool
	// budgetHold says who holds the disruption budget of Kubernetes.
	budgetHold func(context.Context) operator.BudgetHold
	// witness is set on a node that serves no clients. It is ready while it is a member with a quorum.
	witness bool
	// servesStale is set on a node whose operator prefers old answers to none.
	servesStale bool

	joined  atomic.Bool
	closing atomic.Bool
	// heard says that a client's request has had a quorum, perhaps before lastRead.
	heard atomic.Bool
	// lastRead is when a linearizable read last succeeded; nil for never. Its monotonic reading
	// makes it independent of changes to the clock.
	lastRead atomic.Pointer[time.Time]
	// asking is since when such reads have had no answer; nil after one.
	asking atomic.Pointer[time.Time]
	// lastProbe is when the operations port was last probed; nil for never.
	lastProbe atomic.Pointer[time.Time]
	// aloneSince is since when this node has held the budget while no other node served clients; nil while that is not so.
	aloneSince atomic.Pointer[time.Time]
}

// probed records the probe, and answers it by question.
func (r *readiness) probed(question func() error) func(*http.Request) error {
	return func(request *http.Request) error {
		now := time.Now()
		r.lastProbe.Store(&now)
		if request.URL.Query().Has("budget") {
			return r.forBudget(request.Context(), question())
		}
		return question()
	}
}

// isWatched reports whether a probe has come lately, as from a balancer.
func (r *readiness) isWatched(lately time.Duration) bool {
	last := r.lastProbe.Load()
	return last != nil && time.Since(*last) < lately
}

// Run keeps checking by linearizable reads, until ctx ends.
func (r *readiness) Run(ctx context.Context) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, readinessGrace)
		rest := readinessRetry
		r.asking.CompareAndSwap(nil, new(time.Now()))
		if err := r.readIndex(attempt); err == nil {
			now := time.Now()
			rest = readinessInterval
			r.lastRead.Store(&now)
			r.asking.Store(nil)
		}
		cancel()
		if loop.Sleep(ctx, rest) != nil {
			return nil
		}
	}
}

// isCutOff reports whether the node knows no leader, and has had no quorum for longer than an election takes. A halted node
// counts too, since its reads would wait in vain.
func (p *parts) isCutOff() bool {
	leader, _ := p.replica.Leader()
	return leader == "" && p.ready.isUnanswered() || p.machine.Halted() != nil
}

func (r *readiness) isUnanswered() bool { return r.unansweredFor() > cutOffAfter }

func (r *readiness) unansweredFor() time.Duration {
	if since := r.asking.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// isStuck reports whether the node has not applied what was committed some time ago, whatever the cause. As a leader, it would answer
// no write of any node. A halt is left out, since all nodes may have it.
func (p *parts) isStuck() bool {
	return p.ready != nil && p.ready.unansweredFor() > stuckAfter && p.replica.Lag() > 0 && p.machine.Halted() == nil
}

// forReads returns an error if the node can't serve reads by digest, which need no quorum.
func (r *readiness) forReads() error {
	switch {
	case r.closing.Load():
		return fmt.Errorf("shutting down")
	case !r.joined.Load():
		return fmt.Errorf("not a member of a cluster yet")
	case r.outdated != nil && r.outdated():
		return metadata.ErrOutdated
	case r.uncertified != nil && r.uncertified():
		return errors.New("the cluster has no CA for registry.tls.issue yet: wait for its leader to make one")
	default:
		return nil
	}
}

// forPulls is forReads for those who send clients here.
func (r *readiness) forPulls() error {
	if r.witness {
		return errors.New("a witness serves no clients")
	}
	if err := r.forReads(); err != nil || r.hasHeard() {
		return err
	}
	return fmt.Errorf("%w yet", operator.ErrNoMajority)
}

// hasHeard reports whether the node may answer from its own state. One that has halted did so at an entry that a leader has committed.
func (r *readiness) hasHeard() bool {
	return r.servesStale || r.heard.Load() || r.lastRead.Load() != nil || r.halted != nil && r.halted() != nil
}

// forWrites returns an error if the node can't serve everything.
func (r *readiness) forWrites() error {
	if err := r.forReads(); err != nil {
		return err
	}
	if r.halted != nil && r.halted() != nil { // The details are for operators, and anybody may ask for readiness.
		return fmt.Errorf("%w at a log entry", metadata.ErrHalted)
	}
	last := r.lastRead.Load()
	if last != nil && time.Since(*last) <= readinessGrace {
		return nil
	}
	if r.lag != nil {
		if entries := r.lag(); entries > 0 {
			return fmt.Errorf("%w, with %d log entries to go: wait; if that lasts, check its disk, processor time and network", consensus.ErrBehind, entries)
		}
	}
	if last == nil {
		return fmt.Errorf("%w yet", operator.ErrNoMajority)
	}
	return fmt.Errorf("%w for %s", operator.ErrNoMajority, time.Since(*last).Round(time.Second))
}

var (
	// ErrEnrolling is why a new node serves nothing until another one has answered.
	ErrEnrolling = errors.New("asking the nodes in join for a certificate")
	// ErrOpening is why a node serves nothing for a time in proportion to its state.
	ErrOpening = errors.New("checking the data folder")
)

// Pulse returns why the node can't serve everything; nil if it can. It passes through the locks that all requests need, so it
// does not return while the node hangs. It waits for no other node: a restart brings no quorum back.
func (n *Node) Pulse() error {
	if n.enrolling.Load() {
		return ErrEnrolling
	}
	p := n.opened.Load()
	if p == nil {
		return ErrOpening
	}
	p.applier.await()
	p.replica.Status()
	p.peers.Members()
	p.blobs.Space()
	_, _ = p.store.LocalUsage("") // Any read will do. One that finds damage ends the node.
	return p.ready.forWrites()
}

// applier is a state machine for whose work one can wait.
type applier struct {
	consensus.StateMachine
	applying sync.Mutex
}

// Apply implements consensus.StateMachine.
func (a *applier) Apply(entries []consensus.Entry) ([][]byte, error) {
	a.applying.Lock()
	defer a.applying.Unlock()
	return a.StateMachine.Apply(entries)
}

// await returns when the entries that are being applied are done.
func (a *applier) await() {
	a.applying.Lock()
	defer a.applying.Unlock()
}

// A node without free places for connections or uploads refuses clients, but a balancer that follows /readyz would keep sending it its
// share. So it reports not ready while another node has places. If none has, all are ready: a client that has to wait or retry is better
// off than one that finds no registry.

const (
	// fullFrom is the share of places in use from which a node counts as full, a little before it refuses clients, since balancers react
	// slowly. It stays full until no more than roomFrom are in use, so that it does not flap.
	fullFrom, roomFrom = 0.95, 0.75
)

// These say why a node with a quorum wants no new clients.
var (
	errFull    = errors.New("no room for more connections or uploads, and another node has some")
	errNoAudit = errors.New("the audit log can't be written, and another node can take the clients")
)

// fullness knows whether this node has free places for clients.
type fullness struct {
	// taken returns the share of places in use.
	taken func() float64
	// refusal returns the fault of the audit log, without which changes are refused; nil for never.
	refusal func() error
	// elsewhere reports whether another node has free places.
	elsewhere func() bool
	full      atomic.Bool
}

// now reports whether the node is full.
func (f *fullness) now() bool {
	switch taken := f.taken(); {
	case taken >= fullFrom:
		f.full.Store(true)
	case taken <= roomFrom:
		f.full.Store(false)
	}
	return f.full.Load()
}

// forClients returns an error if a balancer should not send new clients to this node.
func (r *readiness) forClients() error {
	err := r.forWrites()
	if err == nil && r.impaired != nil {
		err = r.impaired()
	}
	if err == nil && r.crowded != nil {
		err = r.crowded()
	}
	return err
}

// refuses returns why this node can't take every client; nil if it can.
func (f *fullness) refuses() error {
	switch {
	case f.refusal != nil && f.refusal() != nil:
		return errNoAudit
	case f.now():
		return errFull
	default:
		return nil
	}
}

// crowded is refuses while another node can take them.
func (f *fullness) crowded() error {
	if err := f.refuses(); err != nil && f.elsewhere() {
		return err
	}
	return nil
}

// aloneAfter is how long no other node must have served clients before this one gives the budget up. One passed probe makes a pod
// ready, so the moments after a start or an election, in which it has not yet heard that the others serve, must not count.
const aloneAfter = 10 * time.Second

var errHoldsBudget = errors.New("this node serves, but holds the disruption budget until the cluster can do without any one node: " +
	"'atoll status' shows what it waits for")

// forBudget turns the answer for a balancer into that for Kubernetes, where readiness also decides which pods may be evicted.
// operator.BudgetHold explains how.
//
// An unready pod also leaves the Service, which must not become empty. So while the budget is held, the other nodes stay ready when they
// are full, since they can't send their clients to its holder. And the holder is ready if no other node serves. Their pods are unready
// then, so the budget still allows no eviction.
func (r *readiness) forBudget(ctx context.Context, unready error) error {
	isCrowded := errors.Is(unready, errFull) || errors.Is(unready, errNoAudit)
	var hold operator.BudgetHold
	if unready == nil || isCrowded {
		hold = r.budgetHold(ctx)
	}
	aloneFor := r.noteAlone(hold.BySelf && !hold.OthersServe)
	switch {
	case !hold.Held:
		return unready
	case hold.BySelf && aloneFor < aloneAfter:
		return errHoldsBudget
	default:
		return nil
	}
}

// noteAlone returns for how long each probe has found this node alone.
func (r *readiness) noteAlone(isAlone bool) time.Duration {
	if !isAlone {
		r.aloneSince.Store(nil)
		return 0
	}
	if since := r.aloneSince.Load(); since != nil {
		return time.Since(*since)
	}
	r.aloneSince.Store(new(time.Now()))
	return 0
}
