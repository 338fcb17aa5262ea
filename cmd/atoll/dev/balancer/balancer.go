// Package balancer spreads TCP connections over the nodes that are ready.
package balancer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// maxBalancedConns bounds the connections at a time, as the limit of open files may. More wait in the listener's queue.
	maxBalancedConns = 4096
	// dialTimeout is the time for a node to accept a connection before the next one is tried.
	dialTimeout = time.Second
	// clientLinger is how long a client may go on sending after the node has closed its side. Closing at once could discard
	// the end of the response.
	clientLinger = 2 * time.Second
	// passPiece is how many bytes are copied before the connection is marked as active again.
	passPiece = 64 << 10
	// acceptPause is the pause after a failed accept, for example without free file descriptors.
	acceptPause = 50 * time.Millisecond
	// explainInterval is the least time between two calls of Tell.
	explainInterval = 30 * time.Second
)

// Balancer spreads TCP connections round robin over the nodes that are ready, or else over those that can serve pulls, or else
// over any that accepts. It does not read HTTP, so that requests reach the nodes unchanged.
type Balancer struct {
	targets []*Target
	turn    atomic.Uint64
	// Most bounds the connections at a time.
	Most int
	// Tell is called with the reason if clients wait or are refused, unless it is nil; told is the time of the last call, in
	// Unix nanoseconds.
	Tell func(why string)
	told atomic.Int64

	mu     sync.Mutex // guards relays
	relays map[*relay]struct{}
}

// relay connects a client with a node.
type relay struct {
	client, node *net.TCPConn
	// moved is the time of the last traffic, in Unix nanoseconds.
	moved atomic.Int64
	// answered is set once the node has closed its side and the client has all of the response.
	answered atomic.Bool
}

// New returns a balancer for these nodes.
func New(targets []*Target) *Balancer {
	return &Balancer{targets: targets, Most: maxBalancedConns, relays: map[*relay]struct{}{}}
}

// bound explains the limit of connections.
func (b *Balancer) bound() string {
	if b.Most < maxBalancedConns {
		return "the most that its limit of open files allows (ulimit -n)"
	}
	return "its limit"
}

// explain calls Tell, at most once per explainInterval.
func (b *Balancer) explain(format string, args ...any) {
	now, last := time.Now().UnixNano(), b.told.Load()
	if b.Tell != nil && now-last >= int64(explainInterval) && b.told.CompareAndSwap(last, now) {
		b.Tell(fmt.Sprintf(format, args...))
	}
}

// Run serves until the listener is closed and the last connection has ended. The end of ctx closes all of them.
func (b *Balancer) Run(ctx context.Context, listener net.Listener) error {
	stop := context.AfterFunc(ctx, func() {
		listener.Close()
		b.abortAll()
	})
	defer stop()
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, b.Most)
	for {
		if len(slots) == cap(slots) {
			b.explain("the balancer has %d connections, %s: new ones wait until others end", b.Most, b.bound())
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			<-slots
			b.explain("the balancer can't accept connections: %v", err)
			_ = loop.Sleep(ctx, acceptPause) // The next round notices if ctx has ended.
			continue
		}
		running.Go(func() {
			defer func() { <-slots }()
			b.serve(ctx, conn.(*net.TCPConn))
		})
	}
}

// serve connects a client with a node until both have closed their sides.
func (b *Balancer) serve(ctx context.Context, client *net.TCPConn) {
	defer client.Close()
	node, err := b.dial(ctx)
	if err != nil {
		if isOutOfFiles(err) {
			b.explain("the balancer is out of file descriptors (ulimit -n): %v", err)
		}
		abort(client) // clients retry after a reset
		return
	}
	defer node.Close()
	r := &relay{client: client, node: node}
	r.moved.Store(time.Now().UnixNano())
	b.mu.Lock()
	b.relays[r] = struct{}{}
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.relays, r)
	}()
	if ctx.Err() != nil { // abortAll may have missed this one
		abort(client)
		return
	}
	var both sync.WaitGroup
	both.Go(r.upstream)
	both.Go(r.downstream)
	both.Wait()
}

func (r *relay) upstream() {
	if err := r.pass(r.node, r.client); err != nil && !r.answered.Load() {
		abort(r.client, r.node)
	}
}

func (r *relay) downstream() {
	if err := r.pass(r.client, r.node); err != nil {
		abort(r.client, r.node)
		return
	}
	r.answered.Store(true)
	_ = r.client.SetReadDeadline(time.Now().Add(clientLinger)) // fails only if it is closed already
}

// pass copies until the source closes its side, and then closes that of the target.
func (r *relay) pass(to, from *net.TCPConn) error {
	for {
		n, err := io.CopyN(to, from, passPiece) // inside the kernel, splice(2)
		if n > 0 {
			r.moved.Store(time.Now().UnixNano())
		}
		if errors.Is(err, io.EOF) {
			return to.CloseWrite()
		}
		if err != nil {
			return err
		}
	}
}

// Busy counts the connections with recent traffic.
func (b *Balancer) Busy(lately time.Duration) (count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.relays {
		if time.Since(time.Unix(0, r.moved.Load())) < lately {
			count++
		}
	}
	return count
}

// dial connects to the next node in turn that accepts.
func (b *Balancer) dial(ctx context.Context) (*net.TCPConn, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	var failures []error
	for _, t := range b.candidates() {
		conn, err := dialer.DialContext(ctx, "tcp", t.Address)
		if err == nil {
			return conn.(*net.TCPConn), nil
		}
		if isOutOfFiles(err) {
			return nil, err // no other node can be reached, either
		}
		t.Set(Down)
		failures = append(failures, err)
	}
	return nil, fmt.Errorf("no node accepts: %w", errors.Join(failures...))
}

// candidates lists all nodes by readiness, and rotates those that are equal.
func (b *Balancer) candidates() []*Target {
	turn := b.turn.Add(1)
	ordered := make([]*Target, 0, len(b.targets))
	for _, level := range []Readiness{Ready, ReadOnly, Alive, Down} {
		equal := slices.DeleteFunc(slices.Clone(b.targets), func(t *Target) bool { return t.Get() != level })
		for i := range equal {
			ordered = append(ordered, equal[(turn+uint64(i))%uint64(len(equal))])
		}
	}
	return ordered
}

func (b *Balancer) abortAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := range b.relays {
		abort(r.client, r.node)
	}
}

// abort resets connections, so that neither side takes what it received for complete.
func abort(conns ...*net.TCPConn) {
	for _, conn := range conns {
		_ = conn.SetLinger(0) // fails only on a connection that is closed already
		conn.Close()
	}
}
