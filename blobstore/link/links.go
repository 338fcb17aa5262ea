package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/proto"
)

const (
	// idleLinks is how many idle links to a node are kept for later calls, and linkIdle for how long. They cover all reads that
	// a store runs at once, so that a crowd causes no handshakes.
	idleLinks = 48
	linkIdle  = time.Minute
	// linkAge is the age at which a link is replaced, so that new certificates come into use.
	linkAge = 10 * time.Minute
	// maxDials bounds the links being opened to a node. Nodes accept only so many connections from a host that have not
	// shown a certificate yet, and close others.
	maxDials = 4
	// dialPause is the minimum time before a node is dialled again after a failure. If the failure took longer, so does
	// the pause, up to dialPauseMost.
	dialPause, dialPauseMost = 100 * time.Millisecond, time.Second
)

// dialer connects to the nodes of a cluster.
type dialer interface {
	// Dial opens a connection to a node's LinkServer. It waits for the node until ctx ends.
	Dial(ctx context.Context, nodeID string) (net.Conn, error)
	// ClusterID returns the id of this node's cluster, which such connections announce.
	ClusterID() string
}

// Links are this node's connections for shards to the others. Safe for concurrent use.
type Links struct {
	cluster dialer

	mu sync.Mutex // guards the fields below
	// idle has the links without a call, by node, most recently used last.
	idle   map[string][]*idleLink
	failed map[string]dialFailure
	// dials has a queue for each node.
	dials  map[string]*dialQueue
	closed bool
	// sweep closes links that stay idle after the last call.
	sweep *time.Timer
}

// idleLink is a link with the times when it was opened and last used.
type idleLink struct {
	*link
	opened, used time.Time
}

// dialQueue bounds the links that are being opened to a node.
type dialQueue struct {
	places chan struct{}
	opened atomic.Uint64
}

type dialFailure struct {
	err   error
	until time.Time
}

// NewLinks returns an empty set of links, which are opened as calls need them.
func NewLinks(cluster dialer) *Links {
	return &Links{
		cluster: cluster, idle: make(map[string][]*idleLink), failed: make(map[string]dialFailure), dials: make(map[string]*dialQueue),
	}
}

// take returns a link to a node for one call, and whether an earlier call has used it.
func (p *Links) take(ctx context.Context, node string, progress *Progress) (l *idleLink, reused bool, err error) {
	if l, err := p.takeIdle(node); l != nil || err != nil {
		return l, true, err
	}
	dials := p.dialsOf(node)
	progress.await(dials)
	select {
	case dials.places <- struct{}{}:
		defer func() { <-dials.places }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	// A call may have ended meanwhile, or another dial failed.
	if l, err := p.takeIdle(node); l != nil || err != nil {
		return l, true, err
	}
	began := time.Now()
	conn, err := p.cluster.Dial(ctx, node)
	if err == nil {
		dials.opened.Add(1)
		return &idleLink{link: newLink(conn), opened: time.Now()}, false, nil
	}
	// Only the text of the error is kept: if the dial has timed out, that is the node's fault, not the caller's.
	err = unreachableError{errors.New("connect to node " + node + ": " + err.Error())}
	if ctx.Err() == nil { // otherwise the failure says nothing about the node
		p.noteFailure(node, err, time.Since(began))
	}
	return nil, false, err
}

// takeIdle returns an idle link, if there is one, or an error if it is too early to dial again.
func (p *Links) takeIdle(node string) (*idleLink, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, disk.ErrClosed
	}
	p.prune(time.Now())
	if kept := p.idle[node]; len(kept) > 0 {
		p.idle[node] = kept[:len(kept)-1]
		return kept[len(kept)-1], nil
	}
	return nil, p.failed[node].err
}

func (p *Links) dialsOf(node string) *dialQueue {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dials[node] == nil {
		p.dials[node] = &dialQueue{places: make(chan struct{}, maxDials)}
	}
	return p.dials[node]
}

func (p *Links) noteFailure(node string, err error, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed[node] = dialFailure{err, time.Now().Add(max(dialPause, min(took, dialPauseMost)))}
}

// put returns a link for later calls.
func (p *Links) put(node string, l *idleLink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.used = time.Now()
	if p.closed || len(p.idle[node]) >= idleLinks {
		l.abort()
		return
	}
	p.idle[node] = append(p.idle[node], l)
	if p.sweep == nil {
		p.sweep = time.AfterFunc(linkIdle, p.sweepIdle)
	}
	p.sweep.Reset(linkIdle + time.Second)
}

func (p *Links) sweepIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.prune(time.Now())
}

// prune closes links that are too old or were idle for too long, and forgets old failures. p.mu is held.
func (p *Links) prune(now time.Time) {
	for node, failure := range p.failed {
		if !now.Before(failure.until) {
			delete(p.failed, node)
		}
	}
	for node, kept := range p.idle {
		if len(kept) == 0 {
			delete(p.idle, node)
			continue
		}
		p.idle[node] = slices.DeleteFunc(kept, func(l *idleLink) bool {
			over := now.Sub(l.used) > linkIdle || now.Sub(l.opened) > linkAge
			if over {
				l.abort()
			}
			return over
		})
	}
}

// forget closes the idle links to a node after one of them was found broken.
func (p *Links) forget(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.idle[node] {
		l.abort()
	}
	delete(p.idle, node)
}

// Close closes the idle links. Others are closed when their calls end.
func (p *Links) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if p.sweep != nil {
		p.sweep.Stop()
	}
	for _, kept := range p.idle {
		for _, l := range kept {
			l.abort()
		}
	}
	clear(p.idle)
}

// shardCall is a running call. If its context ends, the link is aborted.
type shardCall struct {
	ctx   context.Context
	links *Links
	node  string
	link  *idleLink
	stop  func() bool
	// answer is the first answer, and bulkBytes how much of its bulk is still to be read.
	answer    *proto.ShardAnswer
	bulkBytes int
}

// call makes a call to a node and returns once the node has accepted it. The caller must end or abort it.
func (p *Links) call(ctx context.Context, node string, call *proto.ShardCall, progress *Progress) (*shardCall, error) {
	call.ClusterId, call.NodeId = p.cluster.ClusterID(), node
	if deadline, ok := ctx.Deadline(); ok {
		call.TimeoutMs = uint64(max(time.Until(deadline).Milliseconds(), 1))
	}
	for {
		l, reused, err := p.take(ctx, node, progress)
		if err != nil {
			return nil, callError(ctx, err)
		}
		progress.follow(l.meter)
		c := &shardCall{ctx: ctx, links: p, node: node, link: l, answer: &proto.ShardAnswer{}}
		c.stop = context.AfterFunc(ctx, l.abort)
		if err = l.send(call); err == nil {
			_, c.bulkBytes, err = l.receive(c.answer, maxHeadBytes)
		}
		refused := c.answer.GetCode() != 0
		if err == nil && c.bulkBytes > 0 && (refused || call.GetRead() == nil) {
			err = fmt.Errorf("%w: %d unexpected bytes", errLink, c.bulkBytes)
		}
		switch {
		case err == nil && !refused:
			return c, nil
		case err == nil:
			c.end()
			return nil, answerError(c.answer)
		}
		c.abort()
		if !reused || ctx.Err() != nil {
			return nil, callError(ctx, unreachableError{fmt.Errorf("call to node %s: %w", node, err)})
		}
		// The node may have closed the link while it was idle, or restarted. The call reached nobody, so try again on a
		// new link.
		p.forget(node)
	}
}

// end ends a call whose last answer was read completely, and keeps its link.
func (c *shardCall) end() {
	if c.stop() {
		c.links.put(c.node, c.link)
	}
}

// abort ends a call at any point, and its link.
func (c *shardCall) abort() {
	c.stop()
	c.link.abort()
}

// fault returns the caller's error for an error of the link.
func (c *shardCall) fault(err error) error {
	return callError(c.ctx, unreachableError{fmt.Errorf("call to node %s: %w", c.node, err)})
}

// callError adds the context's error if the caller's context has ended, since the link's error does not show that.
func callError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	return err
}

// answerError returns the error in a node's answer.
func answerError(answer *proto.ShardAnswer) error {
	return FromStatus(status.Error(codes.Code(answer.GetCode()), answer.GetError()))
}

// unreachableError means that a node can't be reached. It has gRPC's code for that.
type unreachableError struct{ error }

// GRPCStatus returns the error's code and text.
func (u unreachableError) GRPCStatus() *status.Status {
	return status.New(codes.Unavailable, u.Error())
}

// Unwrap returns the cause.
func (u unreachableError) Unwrap() error { return errors.Unwrap(u.error) }
