package redirect

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A blob has one whole copy, at its home, and one rule makes further ones: the home has more to send than it can.
//
// In a roll-out many clients pull the same image at once, and it lasts as long as its busiest node needs. A balancer
// does not know that one request is for 500 MB and the next for a manifest, and heartbeats would tell too late, since
// all clients come within a second. So a node offers a pull to another one before it redirects, and the two compare
// their backlogs: the bytes that each would send to others while it serves this pull (Backlog.beside).
//
// The invariant is that a pull moves only to a node that has accepted it, and counts there from that moment on. So a
// burst can't rush to a node that only looked idle. A pull moves once at most, since a signed request is never
// redirected again. RedirectAlways makes no offers, and blobs below minBacklogBytes need none.
//
//  1. Begin enters the pull in this node's Backlog, before it is known who serves it. For the offers of earlier pulls
//     it counts only once it is certain to stay, or else all pulls of a burst would leave because of each other.
//  2. findTaker offers it to the blob's home, unless this node is that, or has the whole blob. If this node has about
//     crowdPulls such pulls to send and could cache the blob, it then tries its neighbours in random order
//     (Offer.Neighbours).
//  3. The asked node decides in Accept. Backlogs within half of the pull count as equal: the home accepts unless it has
//     more, and a neighbour only if it has less (Offer.Suits). What a node sends within NegligibleTime does not count.
//     A node that would have to make a further copy counts as slower (WithoutCopy).
//  4. Accept notes a promise, which stands for the pull until the redirected client arrives and Begin replaces it.
//  5. If nobody accepts within offerTimeout, this node serves the pull. Transfer.Sent marks it as staying and counts it
//     down. Transfer.End takes it out, and measures the node's speed for NegligibleTime.
//  6. Whoever serves a pull in the home's place caches the blob (Decision.MakesCopy).
//
// Backlogs are only in memory and need no leader, and a wrong one costs only speed. A node that does not answer counts
// as refusing, and a node that restarts begins with an empty backlog. If the client never comes, or the answer to an
// offer is lost, the promise ends after promiseLife. If a node crashes after it has accepted, the redirected request
// fails, and the client has to ask again.

const (
	// minBacklogBytes is the smallest blob that counts.
	minBacklogBytes = 256 << 10
	// promiseLife is how long an accepted pull counts before its client arrives, and maxPromises how many such pulls there may be.
	promiseLife = 3 * time.Second
	maxPromises = 1024
	// maxOffers bounds the offers to neighbours for one pull. Each must be worth bytesPerOffer.
	maxOffers     = 8
	bytesPerOffer = 2 << 20
	// NegligibleTime is a delay that is not worth a further copy, so what a node sends within it does not count.
	NegligibleTime = 100 * time.Millisecond
	// A node's speed is that during its last pull of at least timedBytes.
	timedBytes = 4 << 20
	// copyPulls is the most that a copy counts for, in pulls. It bounds how unevenly a roll-out is spread.
	copyPulls = 4
	// crowdPulls is how many pulls of its size a node must be sending before a pull may go to a node that is not the home.
	crowdPulls = 2
)

// Offer asks another node to take a pull.
type Offer struct {
	Digest string
	// Bytes is the size of the pull, and Backlog what the offering node would send beside it.
	Bytes, Backlog uint64
	// Home says that the asked node is the blob's home, and that the offering node serves no pull of it.
	Home bool
}

// Suits reports whether a node with that backlog should take the pull. Backlogs within half of the pull count as equal, and then
// only the home takes it.
func (o Offer) Suits(backlog uint64) bool {
	if o.Home {
		return backlog < o.Backlog+o.Bytes/2
	}
	return backlog+o.Bytes/2 < o.Backlog
}

// WithoutCopy returns what a backlog counts for at a node that has to fetch and cache the blob. That takes at least as
// long as sending it, so the pull ends there as if the node had half its speed. But a copy is paid for once: in a large
// roll-out, it must not keep a node from taking its share.
func WithoutCopy(backlog, pullBytes uint64) uint64 {
	return backlog + min(backlog+pullBytes, copyPulls*pullBytes)
}

// Neighbours returns how many offers are worth making, beside that to the home.
func (o Offer) Neighbours() int {
	if o.Backlog+o.Bytes/2 < crowdPulls*o.Bytes { // This node is not busy enough to have another one fill its cache.
		return 0
	}
	return int(min(o.Bytes/bytesPerOffer, maxOffers))
}

// Backlog knows the bytes that a node has yet to send to clients. The zero value is empty, and it is safe for concurrent use.
type Backlog struct {
	// Caches reports whether this node has cached any part of a blob. If it is nil, all blobs count as cached.
	Caches func(digest string) bool

	// sent counts the bytes of all transfers so far.
	sent atomic.Uint64

	mu        sync.Mutex // guards what follows
	transfers map[*Transfer]struct{}
	begun     uint64
	// negligibleBytes is what the node sends in NegligibleTime; 0 while that is not known.
	negligibleBytes uint64
	// promises are the accepted pulls whose clients have not arrived, oldest first.
	promises []promise
}

type promise struct {
	digest string
	bytes  uint64
	made   time.Time
}

// Transfer is a pull in a Backlog. A nil Transfer counts for nothing.
type Transfer struct {
	backlog *Backlog
	digest  string
	// number is its place in the order of arrival.
	number uint64
	bytes  uint64
	sent   atomic.Uint64
	began  time.Time
	// sentBefore is what the backlog had counted by then.
	sentBefore uint64
	// stays is set once it is certain that this node serves the pull.
	stays atomic.Bool
}

// Accept reports whether this node takes a pull from another one, and then counts it.
func (b *Backlog) Accept(offer Offer) bool {
	hasCopy := offer.Home || b.caches(offer.Digest) // The home caches the blob in any case.
	b.mu.Lock()
	defer b.mu.Unlock()
	backlog := b.beside(offer.Bytes, math.MaxUint64)
	if !hasCopy && !b.serves(offer.Digest) {
		backlog = WithoutCopy(backlog, offer.Bytes)
	}
	if !offer.Suits(backlog) || len(b.promises) >= maxPromises {
		return false
	}
	b.promises = append(b.promises, promise{digest: offer.Digest, bytes: offer.Bytes, made: time.Now()})
	return true
}

// caches reports whether this node has cached any part of a blob. b.mu is not held.
func (b *Backlog) caches(digest string) bool { return b.Caches == nil || b.Caches(digest) }

// serves reports whether this node has taken a pull of a blob. Its copy is under way then, although a burst is over
// long before the first piece has arrived. b.mu is held.
func (b *Backlog) serves(digest string) bool {
	for t := range b.transfers {
		if t.digest == digest && t.stays.Load() {
			return true
		}
	}
	return slices.ContainsFunc(b.promises, func(made promise) bool { return made.digest == digest })
}

// Begin counts a pull of a blob of that size until End. It returns nil for a pull that weighs too little.
func (b *Backlog) Begin(p Pull, size uint64) *Transfer {
	part, _ := share(p.Request, size)
	if b == nil || part == 0 || size < minBacklogBytes {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	promised := slices.IndexFunc(b.promises, func(made promise) bool { return made.digest == p.Digest })
	if promised >= 0 && IsSigned(p.Query) { // A redirected client has arrived: its transfer replaces the promise.
		b.promises = slices.Delete(b.promises, promised, promised+1)
	}
	b.begun++
	t := &Transfer{backlog: b, digest: p.Digest, number: b.begun, began: time.Now(), sentBefore: b.sent.Load(), bytes: uint64(part * float64(size))}
	if b.transfers == nil {
		b.transfers = map[*Transfer]struct{}{}
	}
	b.transfers[t] = struct{}{}
	return t
}

// beside returns how much the node would send to others while it sends so many bytes to one more client. Clients share the link
// evenly, so no pull counts for more than the new one. number is the new pull's place in the order of arrival. Later pulls
// count only once they are certain to stay here: otherwise all pulls of a burst would leave because of each other. b.mu is held.
func (b *Backlog) beside(bytes, number uint64) (backlog uint64) {
	for len(b.promises) > 0 && time.Since(b.promises[0].made) > promiseLife {
		b.promises = b.promises[1:]
	}
	for _, promised := range b.promises {
		backlog += min(bytes, promised.bytes)
	}
	for t := range b.transfers {
		if t.number < number || t.stays.Load() {
			left := t.bytes - min(t.bytes, t.sent.Load())
			backlog += min(bytes, left)
		}
	}
	return backlog - min(backlog, b.negligibleBytes)
}

// offer returns the offer of the pull. The home is preferred only while that saves a copy.
func (t *Transfer) offer(toHome, hasCopy bool) Offer {
	hasCopy = hasCopy || t.backlog.caches(t.digest)
	t.backlog.mu.Lock()
	defer t.backlog.mu.Unlock()
	backlog := t.backlog.beside(t.bytes, t.number)
	isServed := t.backlog.serves(t.digest)
	if !hasCopy && !isServed {
		backlog = WithoutCopy(backlog, t.bytes)
	}
	return Offer{Digest: t.digest, Bytes: t.bytes, Backlog: backlog, Home: toHome && !isServed}
}

// Sent notes that this node serves the pull, and how many bytes it has sent in all.
func (t *Transfer) Sent(bytes uint64) {
	if t != nil {
		t.stays.Store(true)
		before := t.sent.Swap(bytes)
		t.backlog.sent.Add(bytes - before)
	}
}

// End takes the pull out of the backlog.
func (t *Transfer) End() {
	if t == nil {
		return
	}
	t.backlog.mu.Lock()
	defer t.backlog.mu.Unlock()
	if t.sent.Load() >= timedBytes { // The node's speed is what all its transfers have sent while this one ran.
		took := max(time.Since(t.began), time.Millisecond)
		bytesPerSecond := float64(t.backlog.sent.Load()-t.sentBefore) / took.Seconds()
		t.backlog.negligibleBytes = uint64(bytesPerSecond * NegligibleTime.Seconds())
	}
	delete(t.backlog.transfers, t)
}
