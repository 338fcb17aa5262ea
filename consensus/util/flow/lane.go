package flow

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minWindowBytes is how much a lane may always have under way. The full lanes of nodes have twice that between them.
	minWindowBytes = 128 << 10
	// turnsPerWindow is how many connections of a full lane send at once: enough to fill the link while some recover from a loss.
	turnsPerWindow = 8
	// windowsPerRound bounds the wait for a turn. In a larger crowd the turns get smaller, down to minTurnBytes.
	windowsPerRound = 16
	minTurnBytes    = 4 << 10
	// creditLife is how long a connection may leave its turn unused.
	creditLife = 20 * time.Millisecond
	// goneAfterTimeouts is when a receiver counts as gone. A long queue causes fewer, and must not let even more bytes in.
	goneAfterTimeouts = 3
	// overdueDelays is after how many of its delays a lane counts as full although nobody waits, since a turn's bytes have not arrived.
	overdueDelays = 5
	// The kernel does not announce acknowledgements, so a full lane polls. Its pauses grow from firstPoll to lastPoll, and by
	// pollPerConn for each connection that it has to look at.
	firstPoll   = 500 * time.Microsecond
	lastPoll    = 8 * time.Millisecond
	pollPerConn = 20 * time.Microsecond
)

// lane limits the bytes that a group of connections has under way to a window: what they have lately delivered within the lane's
// delay. The queues on their path then stay about that short, whatever the speed of the link. Safe for concurrent use.
type lane struct {
	pacer *Pacer
	// delay is how long the lane's bytes may wait in queues.
	delay time.Duration
	// backedUp is how many sockets held more than their receivers had room for, at the last look.
	backedUp atomic.Int32

	mu sync.Mutex // guards what follows
	// sending has the connections whose turns have not arrived completely, with their acknowledged bytes at the last look.
	sending map[*Conn]uint64
	// load is how many of their bytes are under way.
	load    int
	waiting []*Conn
	polling bool
	// delivered is the sum of the bytes that have arrived, fading with their age. It was last updated at settled.
	delivered float64
	settled   time.Time
	// roundTrip is the shortest one to the lane's node; 0 for clients, who have many.
	roundTrip time.Duration
	// slack widens the window of clients while the link shows no queue.
	slack int
	// full is how long writes have waited since takeFull.
	full time.Duration
}

func newLane(pacer *Pacer, delay time.Duration) *lane {
	return &lane{pacer: pacer, delay: delay, sending: map[*Conn]uint64{}, settled: time.Now()}
}

func (l *lane) window() int {
	window := minWindowBytes
	if l != l.pacer.clients {
		window = 2 * minWindowBytes / max(2, int(l.pacer.fullLanes.Load()))
	}
	window += int(l.delivered)
	if l.pacer.yields.Load() {
		window /= yieldDivisor
	}
	return window + l.slack
}

// tryTurn gives a connection credit for as many of the wanted bytes as it may send without waiting.
func (l *lane) tryTurn(c *Conn, wanted int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) > 0 {
		return
	}
	if l.load+wanted > l.window() || time.Since(l.settled) > l.delay {
		l.settle()
	}
	bytes := min(wanted, l.window()-l.load)
	if bytes >= min(wanted, minTurnBytes) {
		l.charge(c, bytes)
	}
}

func (l *lane) charge(c *Conn, bytes int) {
	c.credit.Add(int64(bytes))
	c.lastTurn = time.Now()
	if _, known := l.sending[c]; !known {
		state, _ := c.state()
		l.sending[c] = state.acknowledged
	}
	l.load += bytes
}

// enqueue has a turn sent to a connection when those before it have had theirs.
func (l *lane) enqueue(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, c)
	if !l.polling {
		l.polling = true
		go l.poll() // ends when nobody waits
	}
}

// dismiss ends the wait of a connection that was closed.
func (l *lane) dismiss(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := slices.Index(l.waiting, c); at >= 0 {
		l.waiting = slices.Delete(l.waiting, at, at+1)
		c.turn <- false
	}
}

func (l *lane) poll() {
	l.pacer.fullLanes.Add(1)
	defer l.pacer.fullLanes.Add(-1)
	l.mu.Lock()
	defer l.mu.Unlock()
	for pause := firstPoll; len(l.waiting) > 0; pause = min(2*pause, lastPoll) {
		sleep := pause + time.Duration(len(l.sending))*pollPerConn
		began := time.Now()
		l.mu.Unlock()
		time.Sleep(sleep)
		l.mu.Lock()
		l.full += time.Since(began)
		l.settle()
		l.giveTurns()
		if l == l.pacer.clients {
			l.pacer.wake()
		}
	}
	l.polling = false
}

func (l *lane) giveTurns() {
	crowds := l.alternateParties()
	for len(l.waiting) > 0 && l.load < l.window() {
		c := l.waiting[0]
		l.waiting = l.waiting[1:]
		turns := max(turnsPerWindow, crowds[c.party]*len(crowds)/windowsPerRound)
		l.charge(c, max(minTurnBytes, (l.window()-l.slack)/turns))
		c.turn <- true
	}
	for _, c := range l.waiting {
		c.waits.Add(1)
	}
}

// alternateParties puts the first waiting connection of each party first, then the second, and so on. It returns how many each has.
func (l *lane) alternateParties() map[string]int {
	crowds := map[string]int{}
	for _, c := range l.waiting {
		crowds[c.party]++
		c.rank = crowds[c.party]
	}
	slices.SortStableFunc(l.waiting, func(a, b *Conn) int { return a.rank - b.rank })
	return crowds
}

// settle asks the kernel what has arrived. Bytes for a receiver that has stopped reading or answering are in no queue of the
// network, so they don't count as load. Nor does a single packet, whose acknowledgement TCP delays.
func (l *lane) settle() {
	arrived := 0
	var backedUp int32
	l.load = 0
	for c, acknowledged := range l.sending {
		if time.Since(c.lastTurn) > creditLife {
			c.forfeitCredit()
		}
		left := int(c.credit.Load())
		state, open := c.state()
		left += state.unacknowledged
		arrived += int(max(state.acknowledged, acknowledged) - acknowledged)
		l.sending[c] = state.acknowledged
		if left <= probeBytes || !open { // A thousand slow readers must not be polled for one byte each.
			delete(l.sending, c)
		}
		if state.timeouts < goneAfterTimeouts && left > state.segment {
			l.load += min(left, state.room)
		}
		if state.unacknowledged > state.room+state.segment {
			backedUp++
		}
		if l != l.pacer.clients && state.roundTrip > 0 && (l.roundTrip == 0 || state.roundTrip < l.roundTrip) {
			l.roundTrip = state.roundTrip
		}
	}
	l.backedUp.Store(backedUp)
	// The window of clients follows all that the node delivers, so that shards can't push them off the link.
	if l == l.pacer.clients {
		arrived += int(l.pacer.deliveredToNodes.Swap(0))
	} else {
		l.pacer.deliveredToNodes.Add(int64(arrived))
	}
	now := time.Now()
	fading := math.Exp(-float64(now.Sub(l.settled)) / float64(l.delay+2*l.roundTrip))
	l.delivered = (l.delivered + float64(arrived)) * fading
	l.settled = now
	l.dropUnusedSlack()
}

// dropUnusedSlack bounds the slack by the load. More would let the next crowd in all at once.
func (l *lane) dropUnusedSlack() { l.slack = min(l.slack, 2*l.load) }

// adjustSlack widens the window if the link has room, and otherwise narrows it.
func (l *lane) adjustSlack(linkHasRoom bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropUnusedSlack()
	if linkHasRoom {
		l.slack += l.window() / 4
	} else {
		l.slack -= l.slack / 4
	}
}

// isOverdue reports whether the network takes long for the bytes of some turn, as it does for small transfers on a slow or lossy link.
func (l *lane) isOverdue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settle()
	for c := range l.sending {
		state, _ := c.state()
		if state.room > 0 && state.unacknowledged > state.segment && time.Since(c.lastTurn) > overdueDelays*(l.delay+l.roundTrip) {
			return true
		}
	}
	return false
}

// takeFull returns how long writes have waited since the last call.
func (l *lane) takeFull() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	full := l.full
	l.full = 0
	return full
}
