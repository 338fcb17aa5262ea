// Package peers watches the other nodes by heartbeats: which ones answer, how much space they have, and whose clock is right.
package peers

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/recovery/lineage"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// heartbeatInterval is how often every node is asked for a heartbeat.
	heartbeatInterval = time.Second
	// heartbeatTimeout bounds one request.
	heartbeatTimeout = 3 * time.Second
	// HealthyFor is how long an answer counts: longer than heartbeatTimeout, so that a busy
	// node does not pass for a dead one. After that the node is unhealthy, and gets no new
	// shards until it answers again.
	HealthyFor = 5 * time.Second
	// suspectFor keeps a node that stalled out of new placements even if it answers
	// heartbeats, as one with a hung disk does.
	suspectFor = 10 * time.Second
	// PromptFor is how recently a node must have answered for clients to be sent to it: one
	// heartbeat, and as long again for a busy node. Clients sent to a dead node fail, so here
	// doubt counts against it.
	PromptFor = 2 * heartbeatInterval
)

// Watcher watches the cluster's nodes by heartbeats and tells blobstore which of them can
// store and serve shards.
type Watcher struct {
	id   string
	pool *transport.Pool
	// Members returns the nodes in the records that are not removed.
	Members func() []*atoll.Node
	// OwnHeartbeat returns this node's own heartbeat.
	OwnHeartbeat func() *atoll.HeartbeatResponse
	// OwnInfo returns what Nodes needs of that, which is asked for each blob: whether the node is healthy, and its space.
	OwnInfo func() layout.NodeInfo
	// Lineage returns that of this node's cluster.
	Lineage func() lineage.Lineage
	// OnAnswer is called with each answer.
	OnAnswer func(*atoll.HeartbeatResponse)
	// Health, if set, judges the nodes by what they report of their links.
	Health Health
	// Unserved returns why clients can't connect to a node; empty if nothing says so. It must not call the Watcher.
	Unserved func(id string) string
	log      zerolog.Logger
	// Removed is set once another node says that this one was removed from the cluster.
	Removed atomic.Bool
	// Superseded receives the error that ends this node, from checkSuperseded.
	Superseded chan error

	mu    sync.Mutex // guards known
	known map[string]*peer
}

// peer is what is known of one other node.
type peer struct {
	watched      time.Time // when this process first asked it
	answered     time.Time // zero if never
	stats        *atoll.HeartbeatResponse
	suspectUntil time.Time
	// unreadySince is when its answers began to say that it is not ready; zero if the last one did not.
	unreadySince time.Time
	// asked is when it last asked this node for a heartbeat.
	asked time.Time
	// links is its last report, from an answer or a request, and reported when that came.
	links    *atoll.Links
	reported time.Time
	// roundTrip is that of its heartbeats when no queue is in the way.
	roundTrip time.Duration
	// lostAt is when the connection failed: only an answer to a later request shows that the
	// node is back.
	lostAt  time.Time
	asking  bool
	healthy bool // as last logged
}

// New returns a watcher for the node with the id self. It does nothing until Run.
func New(self string, pool *transport.Pool, members func() []*atoll.Node, log zerolog.Logger) *Watcher {
	return &Watcher{
		id: self, pool: pool, Members: members, log: log, Superseded: make(chan error, 1), known: make(map[string]*peer),
		OnAnswer: func(*atoll.HeartbeatResponse) {}, Unserved: func(string) string { return "" },
	}
}

var _ blobstore.Cluster = (*Watcher)(nil)

// Run asks all nodes for heartbeats until ctx ends.
func (p *Watcher) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	for {
		for _, member := range p.Members() {
			if member.Id != p.id && p.begin(member.Id) {
				running.Go(func() { p.ask(ctx, member) })
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			p.logChanges()
		}
	}
}

// AskAll asks all nodes now, and returns when all have answered or failed.
func (p *Watcher) AskAll(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, member := range p.Members() {
		if member.Id != p.id {
			asking.Go(func() { p.ask(ctx, member) })
		}
	}
}

// FindSilent asks the nodes that count as reachable now, and returns the ids of those that give no answer.
func (p *Watcher) FindSilent(ctx context.Context) []string {
	asked := time.Now()
	members := slices.DeleteFunc(p.Members(), func(member *atoll.Node) bool { return member.Id == p.id || !p.Reachable(member.Id) })
	var asking sync.WaitGroup
	for _, member := range members {
		asking.Go(func() { p.ask(ctx, member) })
	}
	asking.Wait()
	var silent []string
	for _, member := range members {
		if _, age, _ := p.LastHeartbeat(member.Id); age > time.Since(asked) {
			silent = append(silent, member.Id)
		}
	}
	return silent
}

// begin claims the right to ask a node: one request at a time.
func (p *Watcher) begin(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.peer(id)
	if known.asking {
		return false
	}
	known.asking = true
	return true
}

// peer returns the entry of a node. p.mu is held.
func (p *Watcher) peer(id string) *peer {
	if p.known[id] == nil {
		p.known[id] = &peer{watched: time.Now()}
	}
	return p.known[id]
}

func (p *Watcher) ask(ctx context.Context, member *atoll.Node) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	request := &atoll.HeartbeatRequest{NodeId: p.id, Links: p.Links(), Padding: fullPacket()}
	asked := time.Now()
	var answer *atoll.HeartbeatResponse
	conn, err := p.pool.Conn(member.ClusterAddress)
	if err == nil {
		answer, err = atoll.NewMembershipClient(conn).Heartbeat(ctx, request)
	}
	took := time.Since(asked)
	if status.Code(err) == codes.PermissionDenied {
		p.checkSuperseded(ctx, member.ClusterAddress)
	}
	if answer.GetRemoved() {
		p.Removed.Store(true)
	}
	if answer != nil {
		p.OnAnswer(answer)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.peer(member.Id)
	known.asking = false
	switch {
	case err != nil:
	case answer.NodeId != member.Id: // It lost its data, or another node has its address.
		known.lostAt = time.Now()
	case asked.After(known.lostAt):
		known.hear(answer, time.Now())
		known.noteRoundTrip(took, request.Links.Busy || answer.Links.GetBusy())
	}
}

func (p *Watcher) logChanges() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for id, known := range p.known {
		healthy := known.isHealthy(now)
		if healthy == known.healthy {
			continue
		}
		known.healthy = healthy
		event := p.log.Info()
		if !healthy {
			event = p.log.Warn()
		}
		event.Str("peer", p.nameOf(id)).Bool("healthy", healthy).Msg("peer health changed")
	}
}

func (p *Watcher) nameOf(id string) string {
	for _, member := range p.Members() {
		if member.Id == id {
			return member.Name
		}
	}
	return id
}

func (k *peer) isHealthy(now time.Time) bool {
	return k.stats != nil && !k.stats.Closing && now.Sub(k.answered) < HealthyFor &&
		k.answered.After(k.lostAt) && now.After(k.suspectUntil)
}

// isPrompt reports whether clients may be sent there.
func (k *peer) isPrompt(now time.Time) bool {
	return k.isHealthy(now) && k.stats.Ready && !k.stats.Full && now.Sub(k.answered) < PromptFor
}

// ServesClients reports whether a client sent to another node now will most likely be
// served: the node said so a moment ago, and the connection to it stands, which breaks at
// once when the process dies.
func (p *Watcher) ServesClients(member *atoll.Node) bool {
	p.mu.Lock()
	known := p.known[member.Id]
	prompt := known != nil && known.isPrompt(time.Now())
	p.mu.Unlock()
	return prompt && !p.isUnfitForClients(member.Id) && p.pool.Connected(member.ClusterAddress)
}

// ServesOrIsFull reports whether another node serves clients, or would if it had free places. Unlike ServesClients, it overlooks a
// late heartbeat.
func (p *Watcher) ServesOrIsFull(nodeID string) bool {
	stats, _, _ := p.LastHeartbeat(nodeID)
	return p.Reachable(nodeID) && stats.GetReady() && !p.isUnfitForClients(nodeID)
}

// NoteAsked records that a node has asked this one for a heartbeat.
func (p *Watcher) NoteAsked(nodeID string) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.known[nodeID]; known != nil {
		known.asked = now
	}
}

// AskedSince counts the connected nodes that have asked for a heartbeat since then, and
// those that have not, and so can't know this node's latest state.
func (p *Watcher) AskedSince(then time.Time) (asked, missing int) {
	for _, member := range p.Members() {
		if member.Id == p.id || !p.pool.Connected(member.ClusterAddress) {
			continue
		}
		p.mu.Lock()
		if known := p.known[member.Id]; known != nil && known.asked.After(then) {
			asked++
		} else {
			missing++
		}
		p.mu.Unlock()
	}
	return asked, missing
}

const (
	// askedTimeout is how long all connected nodes may take to ask for a heartbeat.
	askedTimeout = heartbeatInterval + heartbeatTimeout
	// askedPoll is the pause between two checks.
	askedPoll = 20 * time.Millisecond
)

// AwaitAsked waits until all connected nodes have asked for a heartbeat since then, and so know this node's state. It
// returns false if that takes too long.
func (p *Watcher) AwaitAsked(ctx context.Context, then time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, askedTimeout)
	defer cancel()
	for {
		if _, missing := p.AskedSince(then); missing == 0 {
			return true
		}
		if loop.Sleep(ctx, askedPoll) != nil {
			return false
		}
	}
}

// Self returns this node's id.
func (p *Watcher) Self() string { return p.id }

// Conn returns the connection to a node.
func (p *Watcher) Conn(nodeID string) (grpc.ClientConnInterface, error) {
	address, err := p.addressOf(nodeID)
	if err != nil {
		return nil, err
	}
	return p.pool.Conn(address)
}

// Dial opens a link to a node's shards.
func (p *Watcher) Dial(ctx context.Context, nodeID string) (net.Conn, error) {
	address, err := p.addressOf(nodeID)
	if err != nil {
		return nil, err
	}
	return p.pool.DialShards(ctx, address)
}

// ClusterID returns the cluster's id; "" while this node belongs to none.
func (p *Watcher) ClusterID() string { return p.pool.ClusterID() }

func (p *Watcher) addressOf(nodeID string) (string, error) {
	for _, member := range p.Members() {
		if member.Id == nodeID {
			return member.ClusterAddress, nil
		}
	}
	return "", fmt.Errorf("connect to node %s: it is not a member of the cluster", nodeID)
}

// Suspect keeps a node out of new placements after a transfer with it failed: until it
// answers again if the connection broke, or else for suspectFor, since it answers but makes
// no progress.
func (p *Watcher) Suspect(nodeID string, err error) {
	if nodeID == p.id {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	known, now := p.peer(nodeID), time.Now()
	if status.Code(err) == codes.Unavailable {
		known.lostAt = now
	} else {
		known.suspectUntil = now.Add(suspectFor)
	}
	p.log.Warn().Err(err).Str("peer", p.nameOf(nodeID)).Msg("peer suspected")
}

// LastHeartbeat returns a node's last heartbeat and its age; ok is false if it never answered.
func (p *Watcher) LastHeartbeat(nodeID string) (stats *atoll.HeartbeatResponse, age time.Duration, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.known[nodeID]
	if known == nil || known.stats == nil {
		return nil, 0, false
	}
	return known.stats, time.Since(known.answered), true
}

// Sighting gathers what is known of a member for the leader. The leader itself counts as
// alive.
func (p *Watcher) Sighting(member *atoll.Node) Sighting {
	seen := Sighting{recorded: member.Liveness, RecordedFor: time.Since(time.UnixMilli(member.LivenessUnixMs))}
	if member.Id == p.id {
		seen.answered = true
		return seen
	}
	seen.Silence = p.Silence(member.Id)
	seen.inMaintenance = p.InMaintenance(member)
	if stats, _, ok := p.LastHeartbeat(member.Id); ok {
		seen.answered, seen.closing = true, stats.Closing
	}
	return seen
}

// Silence is how long a node has been asked without an answer; 0 if it was never asked. A
// process that has just started knows of no silence.
func (p *Watcher) Silence(nodeID string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.known[nodeID]
	if known == nil {
		return 0
	}
	last := known.watched
	if known.answered.After(last) {
		last = known.answered
	}
	return time.Since(last)
}

// Reachable reports whether a node has answered lately. Unlike health it ignores
// suspicions: a suspect's shards may well be readable.
func (p *Watcher) Reachable(nodeID string) bool {
	if nodeID == p.id {
		return true
	}
	_, age, ok := p.LastHeartbeat(nodeID)
	return ok && age < HealthyFor
}

// checkSuperseded finds out why a node has refused this one's call.
func (p *Watcher) checkSuperseded(ctx context.Context, address string) {
	answer, err := p.pool.Identify(ctx, address)
	if err != nil {
		return // the next heartbeat tries again
	}
	if err := p.Lineage().Superseded(answer); err != nil {
		select {
		case p.Superseded <- err:
		default: // one is enough
		}
	}
}

// HavePlaces reports whether another node can take clients. A node's own report does not depend on others, so that two full
// nodes don't refer clients to each other.
func (p *Watcher) HavePlaces() bool {
	members := p.Members()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, member := range members {
		known := p.known[member.Id]
		if member.Id != p.id && !member.Witness && known != nil && known.isPrompt(time.Now()) && !p.isUnfitForClients(member.Id) {
			return true
		}
	}
	return false
}

// AskApplied asks a node for the index of the last entry that it has applied. The answer counts as no heartbeat.
func (p *Watcher) AskApplied(ctx context.Context, nodeID string) (uint64, error) {
	conn, err := p.Conn(nodeID)
	if err != nil {
		return 0, err
	}
	stats, err := atoll.NewMembershipClient(conn).Heartbeat(ctx, &atoll.HeartbeatRequest{NodeId: p.id, Links: p.Links()})
	return stats.GetAppliedIndex(), err
}
