// Package share divides what a node has a limited amount of among those who use it.
package share

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"
)

// With a plain semaphore, one party's thousand slow requests would make everybody else wait behind them. With fixed
// shares, most of a node would be idle while only one party uses it. So one party may take a whole pool, and nothing is
// taken away from it, but each pool has a reserve of a further quarter, and of at least one unit, for the others.
//
// The invariant is that a party draws on the reserve only while, with the new grant, it holds no more than was left of
// pool and reserve together. With small requests, the first party to come to a full pool so gets half of the reserve,
// the next half of the rest, and so on, and the party that has filled the pool gets none. Operators have a second
// reserve of the same size. So a pool's size is no hard bound: what is in use can exceed it by both reserves.
//
//  1. TryAcquire grants a request at once if its party has none waiting and admits lets it in. While nobody waits, it
//     is enough that the request fits into the pool. Otherwise it must meet the rule for the reserve.
//  2. If that fails, AcquireWithin has enqueue put it at the end of its party's queue. When too many wait in all, the
//     newest request of the longest queue gets ErrQueueFull, so a flood is refused to the party that causes it.
//  3. serve runs whenever a request is queued, withdrawn or released. It orders the parties by what they hold, and
//     those that hold the same by their turns. It grants the oldest request of the first party that admits lets in, and
//     repeats that until there is none. Only for the party at the head of that order is it enough to fit into the pool;
//     the others pass it only by the rule for the reserve.
//  4. A request whose context ends leaves its queue (withdraw). If it was granted in that moment, AcquireWithin
//     releases the grant, so none leaks.
//
// Nothing is set aside for a request that waits, so one for most of a pool waits for as long as smaller ones of other
// parties keep too much of it in use. A pool is in one node's memory and knows nothing of other nodes or of the leader.
// A crash ends its grants together with the work that held them.

// reserveShare is the size of a pool for each unit of its reserve.
const reserveShare = 4

// ErrQueueFull refuses the last request of the party that has most of them waiting.
var ErrQueueFull = errors.New("queue is full")

// Pool is a weighted semaphore with a share for each party. It is safe for concurrent use.
type Pool struct {
	name string
	size int64

	mu sync.Mutex
	// taken includes what operators hold.
	taken, operators int64
	// held is by Party.Name, and holders has the same amounts in detail. Neither has an entry for 0.
	held    map[string]int64
	holders map[Party]int64
	// queues has those that are not empty, by Party.Name, with waiting requests in all.
	queues  map[string]*queue
	waiting int64
	turns   uint64
}

// queue has the waiting requests of one party, oldest first.
type queue struct {
	party    string
	requests []*request
	// turn orders parties that hold the same. It is renewed with each grant.
	turn uint64
}

type request struct {
	Grant
	// answer gets nil or ErrQueueFull when the request leaves its queue.
	answer chan error
}

// Grant is a part of a pool. Its holder must release it once. The zero value holds nothing.
type Grant struct {
	pool   *Pool
	party  Party
	amount int64
}

// NewPool returns a pool. Its name says in the plural what it counts, such as "uploads". Pressure on a pool without one is not reported.
func NewPool(name string, size int64) *Pool {
	return &Pool{name: name, size: size, held: map[string]int64{}, holders: map[Party]int64{}, queues: map[string]*queue{}}
}

// Acquire waits for an amount, for the party of ctx. More than the pool's size counts as all of it. It fails only when ctx ends.
func (p *Pool) Acquire(ctx context.Context, amount int64) (Grant, error) {
	return p.AcquireWithin(ctx, amount, math.MaxInt64)
}

// AcquireWithin is Acquire with a bound on the requests that wait. It also fails with ErrQueueFull.
func (p *Pool) AcquireWithin(ctx context.Context, amount, maxWaiting int64) (Grant, error) {
	if err := ctx.Err(); err != nil {
		return Grant{}, err
	}
	if grant, ok := p.TryAcquire(ctx, amount); ok {
		return grant, nil
	}
	r := &request{p.grantFor(ctx, amount), make(chan error, 1)}
	p.enqueue(r, maxWaiting)
	late := time.AfterFunc(noticeableWait, func() { p.report(r.party) })
	defer late.Stop()
	select {
	case err := <-r.answer:
		if err != nil {
			p.report(r.party)
			return Grant{}, err
		}
		return r.Grant, nil
	case <-ctx.Done():
		if !p.withdraw(r) && <-r.answer == nil {
			r.Release()
		}
		return Grant{}, ctx.Err()
	}
}

// TryAcquire is Acquire for a caller who can do without: it neither waits nor reports pressure.
func (p *Pool) TryAcquire(ctx context.Context, amount int64) (Grant, bool) {
	grant := p.grantFor(ctx, amount)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queues[grant.party.Name] != nil || !p.admits(grant, p.waiting == 0) {
		return Grant{}, false
	}
	p.count(grant.party, grant.amount)
	return grant, true
}

func (p *Pool) grantFor(ctx context.Context, amount int64) Grant {
	return Grant{p, PartyOf(ctx), min(amount, p.size)}
}

// Release gives the grant back.
func (g Grant) Release() {
	if g.pool == nil {
		return
	}
	g.pool.mu.Lock()
	defer g.pool.mu.Unlock()
	g.pool.count(g.party, -g.amount)
	g.pool.serve()
}

// Load returns how much is in use, which the reserves can bring above the pool's size, and how many requests wait.
func (p *Pool) Load() (taken, waiting int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken, p.waiting
}

// admits reports whether a grant can be given now. first says that nobody waits who should be served before: then it
// only has to fit into the pool. Otherwise its party may hold no more than is left of pool and reserve together, so each
// party leaves room for the next. Operators have a second reserve, and what they hold of that counts against nobody else.
func (p *Pool) admits(g Grant, first bool) bool {
	if first && p.taken+g.amount <= p.size {
		return true
	}
	reserve := max(1, p.size/reserveShare)
	left := p.size + reserve - p.taken
	if g.party.Operator && p.held[g.party.Name] < reserve {
		left += reserve
	} else if !g.party.Operator {
		left += min(p.operators, reserve)
	}
	return p.held[g.party.Name]+g.amount <= left
}

func (p *Pool) count(party Party, amount int64) {
	p.taken += amount
	if party.Operator {
		p.operators += amount
	}
	add(p.held, party.Name, amount)
	add(p.holders, party, amount)
}

func add[K comparable](amounts map[K]int64, key K, amount int64) {
	amounts[key] += amount
	if amounts[key] == 0 {
		delete(amounts, key)
	}
}

func (p *Pool) enqueue(r *request, maxWaiting int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.queues[r.party.Name]
	if own == nil {
		own = &queue{party: r.party.Name, turn: p.nextTurn()}
		p.queues[own.party] = own
	}
	own.requests = append(own.requests, r)
	p.waiting++
	p.serve()
	if p.waiting <= maxWaiting {
		return
	}
	longest := own
	for _, q := range p.queues {
		if len(q.requests) > len(longest.requests) {
			longest = q
		}
	}
	p.dequeue(longest, len(longest.requests)-1).answer <- ErrQueueFull
}

// withdraw takes a request out of its queue, and reports whether it was still there.
func (p *Pool) withdraw(r *request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queues[r.party.Name]
	if q == nil || !slices.Contains(q.requests, r) {
		return false
	}
	p.dequeue(q, slices.Index(q.requests, r))
	p.serve()
	return true
}

func (p *Pool) dequeue(q *queue, i int) *request {
	r := q.requests[i]
	q.requests = slices.Delete(q.requests, i, i+1)
	p.waiting--
	if len(q.requests) == 0 {
		delete(p.queues, q.party)
	}
	return r
}

// serve grants all waiting requests that admits lets in.
func (p *Pool) serve() {
	for p.waiting > 0 {
		lightestFirst := slices.SortedFunc(maps.Values(p.queues), func(a, b *queue) int {
			return cmp.Or(cmp.Compare(p.held[a.party], p.held[b.party]), cmp.Compare(a.turn, b.turn))
		})
		next := slices.IndexFunc(lightestFirst, func(q *queue) bool { return p.admits(q.requests[0].Grant, q == lightestFirst[0]) })
		if next < 0 {
			return
		}
		lightestFirst[next].turn = p.nextTurn()
		r := p.dequeue(lightestFirst[next], 0)
		p.count(r.party, r.amount)
		r.answer <- nil
	}
}

func (p *Pool) nextTurn() uint64 {
	p.turns++
	return p.turns
}
