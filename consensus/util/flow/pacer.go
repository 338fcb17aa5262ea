package flow

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// clientDelay and nodeDelay are how long the bytes of a lane may wait in queues. Bytes between nodes and their acknowledgements
	// pass the queues of two nodes. They may wait longer than those two, so they win against clients.
	clientDelay = 40 * time.Millisecond
	nodeDelay   = 100 * time.Millisecond
	// yieldDivisor is how many times shorter the queues are while the pacer yields.
	yieldDivisor = 3
	// emptyQueueDelay is the delay up to which the link counts as having room.
	emptyQueueDelay = 5 * time.Millisecond
	// echoInterval is the pause between two measurements of that delay, while clients wait or upload.
	echoInterval = 20 * time.Millisecond
	// brakeDelay is the delay from which an upload pauses, for as long, after every brakeBytes.
	brakeDelay = 300 * time.Millisecond
	brakeBytes = 64 << 10
)

// Pacer shares a node's network link. Clients have one lane together, and each other node has its own. Safe for concurrent use.
type Pacer struct {
	// Off leaves the link to TCP: bytes are counted, and nothing waits. It must be set before the first connection joins.
	Off bool

	clients *lane
	// sent and received count the bytes of all paced connections.
	sent, received atomic.Uint64
	clientLoad     load
	// deliveredToNodes is what the other lanes have delivered since the lane of clients last looked.
	deliveredToNodes atomic.Int64
	// fullLanes counts the lanes in which writes wait.
	fullLanes atomic.Int32
	yields    atomic.Bool
	// wanted receives a token when the link's delay is of interest.
	wanted chan struct{}
	// congested is when a delay of brakeDelay was last measured; nil after a shorter one.
	congested atomic.Pointer[time.Time]

	mu    sync.Mutex // guards nodes
	nodes map[laneName]*lane
}

type laneName struct{ node, purpose string }

// NewPacer returns a pacer. Without Run, distant clients don't get the link's full speed.
func NewPacer() *Pacer {
	p := &Pacer{wanted: make(chan struct{}, 1), nodes: map[laneName]*lane{}}
	p.clients = newLane(p, clientDelay)
	p.clientLoad.looked = time.Now()
	return p
}

// JoinClients paces a connection as that of a client. Nothing may use the connection during the call. A nil Pacer does nothing.
func (p *Pacer) JoinClients(c *Conn) {
	if p != nil {
		c.lane = p.clients
	}
}

// JoinNode is JoinClients for a connection to another node. Connections to one node with the same purpose take turns.
func (p *Pacer) JoinNode(c *Conn, node, purpose string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	name := laneName{node, purpose}
	if p.nodes[name] == nil {
		p.nodes[name] = newLane(p, nodeDelay)
	}
	c.lane = p.nodes[name]
}

// Yield keeps the queues shorter, until it is called with false. That is for elections, which take many round trips.
func (p *Pacer) Yield(yields bool) { p.yields.Store(yields) }

// Totals returns how many bytes the paced connections have sent and received.
func (p *Pacer) Totals() (sent, received uint64) {
	if p == nil {
		return 0, 0
	}
	return p.sent.Load(), p.received.Load()
}

// TakeFull reports whether the lane of clients, and any lane of each node, has been full for so long since the last call. A node's lane
// whose bytes are overdue counts as full too.
func (p *Pacer) TakeFull(least time.Duration) (clients bool, nodes map[string]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	nodes = map[string]bool{}
	for name, lane := range p.nodes {
		if lane.takeFull() > least || lane.isOverdue() {
			nodes[name.node] = true
		}
	}
	return p.clients.takeFull() > least, nodes
}

// Run follows the queue on the node's link, until ctx ends. queueDelay measures how much longer than usual a round trip to the other
// nodes takes, up to a limit. It returns 0 if there is nobody to ask.
func (p *Pacer) Run(ctx context.Context, queueDelay func(ctx context.Context, limit time.Duration) time.Duration) {
	for loop.Sleep(ctx, echoInterval) == nil {
		select {
		case <-p.wanted:
		case <-ctx.Done():
			return
		}
		delay := queueDelay(ctx, brakeDelay)
		p.clients.adjustSlack(delay < emptyQueueDelay)
		if delay < brakeDelay {
			p.congested.Store(nil)
		} else {
			p.congested.Store(new(time.Now()))
		}
	}
}

func (p *Pacer) wake() { loop.Nudge(p.wanted) }

func (p *Pacer) noteSent(c *Conn, bytes int) {
	p.sent.Add(uint64(bytes))
	p.noteLoad(c, bytes)
}

// noteRead counts received bytes, and slows an upload down while the link has a long queue. TCP passes that on to the client.
func (p *Pacer) noteRead(c *Conn, bytes int) {
	p.received.Add(uint64(bytes))
	p.noteLoad(c, bytes)
	if p.Off || c.lane != p.clients || c.unbraked.Add(int64(bytes)) < brakeBytes {
		return
	}
	for pauses := c.unbraked.Swap(0) / brakeBytes; pauses > 0; pauses-- {
		p.wake()
		measured := p.congested.Load()
		if measured == nil || time.Since(*measured) > 2*brakeDelay {
			return
		}
		time.Sleep(brakeDelay)
	}
}
