package transport

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport/line"
	atoll "github.com/atollregistry/atoll/proto"
)

// The ways of a call, which an echo answers as its index.
const byGRPC, byLine = 1, 2

// echo answers a proposal with its command. It holds the command "wait" between two receives from held.
type echo struct {
	atoll.UnimplementedConsensusServer
	way  uint64
	held chan struct{}
}

func (e echo) Propose(ctx context.Context, request *atoll.ProposeRequest) (*atoll.ProposeResponse, error) {
	if caller, err := CallerOf(ctx); err != nil || caller.Name != "n2" {
		return nil, status.Errorf(codes.Internal, "called by %v: %v", caller, err)
	}
	for i := 0; i < 2 && string(request.Command) == "wait"; i++ {
		select {
		case e.held <- struct{}{}:
		case <-ctx.Done():
		}
	}
	return &atoll.ProposeResponse{Index: e.way, Result: request.Command}, nil
}

// linePair is a node n2 that has a line to n1.
type linePair struct {
	*testing.T
	listener *Listener
	lines    *line.Server
	client   atoll.ConsensusClient
	held     chan struct{}
	dials    atomic.Int32
	// Only calls on lines are refused by these.
	cluster atomic.Value
	removed atomic.Bool
}

func startLinePair(t *testing.T) *linePair {
	t.Helper()
	nodes, cluster := testIdentities(t, "c", "n1", "n2"), func() string { return "c" }
	p := &linePair{T: t, listener: startListener(t, nodes["n1"]), held: make(chan struct{})}
	p.cluster.Store("c")
	server := NewServer(cluster, func(identity.Certified, string) error { return nil })
	p.lines = NewLineServer(func() string { return p.cluster.Load().(string) }, func(identity.Certified, string) error {
		if p.removed.Load() {
			return status.Error(codes.FailedPrecondition, "removed")
		}
		return nil
	})
	atoll.RegisterConsensusServer(server, echo{way: byGRPC})
	atoll.RegisterConsensusServer(p.lines, echo{way: byLine, held: p.held})
	go func() { _ = server.Serve(&p.listener.GRPC) }() // both end with the listener
	go func() { _ = p.lines.Serve(&p.listener.Lines) }()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		p.dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	pool := NewPool(nodes["n2"], dial, cluster, func(string) identity.Certified { return identity.Certified{} })
	t.Cleanup(func() {
		pool.Close()
		p.listener.Close()
		server.Stop()
		p.lines.Shutdown(t.Context())
	})
	conn, err := pool.Conn(p.listener.tcp.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	p.client = atoll.NewConsensusClient(conn)
	p.await("a line", func() bool { return p.call([]byte("hello")) == byLine })
	return p
}

// call makes a call that must succeed, and returns its way.
func (p *linePair) call(command []byte) uint64 {
	p.Helper()
	answer, err := p.client.Propose(p.Context(), &atoll.ProposeRequest{Command: command})
	if err != nil || !bytes.Equal(answer.Result, command) {
		p.Errorf("%d bytes came back as %d others: %v", len(command), len(answer.GetResult()), err)
	}
	return answer.GetIndex()
}

// interrupt does something while a call on a line is held, and returns the call's code.
func (p *linePair) interrupt(ctx context.Context, do func()) codes.Code {
	p.Helper()
	go func() { <-p.held; do() }()
	var reached grpcpeer.Peer
	_, err := p.client.Propose(ctx, &atoll.ProposeRequest{Command: []byte("wait")}, grpc.Peer(&reached))
	if reached.Addr == nil {
		p.Error("a call that was sent has no peer, so its outcome would count as known")
	}
	return status.Code(err)
}

func (p *linePair) await(what string, holds func() bool) {
	p.Helper()
	waittest.For(p, time.Minute, what, holds)
}

func TestLinesKeepCallsApart(t *testing.T) {
	t.Parallel()
	p := startLinePair(t)
	var callers sync.WaitGroup
	for caller := range 40 {
		callers.Go(func() {
			for size := range 17 {
				p.call(bytes.Repeat([]byte{byte(caller)}, 1<<size-1))
			}
		})
	}
	callers.Wait()
}

func TestLinesCheckEveryCall(t *testing.T) {
	t.Parallel()
	p := startLinePair(t)
	refused := func(want codes.Code) {
		t.Helper()
		if _, err := p.client.Propose(t.Context(), &atoll.ProposeRequest{Command: []byte("x")}); status.Code(err) != want {
			t.Errorf("%v, not %v", err, want)
		}
	}
	p.removed.Store(true)
	refused(codes.FailedPrecondition)
	p.removed.Store(false)
	p.cluster.Store("recovered")
	refused(codes.PermissionDenied)
	p.cluster.Store("c")
	if p.call(nil) != byLine {
		t.Error("a refusal has cost the line")
	}
}

// The answer to a call that was given up must not pass for the next one's.
func TestLineOfAbandonedCallIsNotUsedAgain(t *testing.T) {
	t.Parallel()
	p := startLinePair(t)
	ctx, cancel := context.WithCancel(t.Context())
	if code := p.interrupt(ctx, cancel); code != codes.Canceled {
		t.Errorf("code is %v", code)
	}
	<-p.held
	p.await("another line", func() bool { return p.call([]byte("next")) == byLine })
}

// A call is never repeated behind its caller's back.
func TestBrokenLineFailsItsCall(t *testing.T) {
	t.Parallel()
	p := startLinePair(t)
	cut := func() { p.listener.cut(func(c *nodeConn) bool { return c.protocol == protocolLines }) }
	if code := p.interrupt(t.Context(), cut); code != codes.Unavailable {
		t.Errorf("code is %v", code)
	}
	p.call(nil)
}

func TestStoppingNodeAnswersCallsOnLines(t *testing.T) {
	t.Parallel()
	p := startLinePair(t)
	code := p.interrupt(t.Context(), func() {
		time.AfterFunc(50*time.Millisecond, func() { <-p.held }) // a slow call
		p.lines.Shutdown(t.Context())
	})
	if code != codes.OK {
		t.Errorf("code is %v", code)
	}
}

// Lines get new certificates, and learn that a node has vanished, through gRPC's connection.
func TestLinesEndWithTheirConnection(t *testing.T) {
	t.Parallel()
	p := startLinePair(t)
	p.listener.cut(func(c *nodeConn) bool { return c.protocol == protocolGRPC })
	p.await("the end of all connections", func() bool {
		p.listener.mu.Lock()
		defer p.listener.mu.Unlock()
		return len(p.listener.conns) == 0
	})
	p.await("a new line", func() bool { return p.call(nil) == byLine })
}

// A node may close a line right after the handshake, as when it does not trust the certificate.
func TestRefusedLinesCostNoCall(t *testing.T) {
	t.Parallel()
	p := startLinePair(t)
	p.lines.Shutdown(t.Context())
	p.await("the end of its lines", func() bool {
		_, err := p.client.Propose(t.Context(), &atoll.ProposeRequest{})
		return err != nil
	})
	before := p.dials.Load()
	p.await("two attempts", func() bool { return p.call(nil) == byGRPC && p.dials.Load() >= before+2 })
}
