package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/traces"
)

const (
	// serverLinkIdle is how long the server keeps an idle link. It is longer than clients do, so that they don't use a
	// link that is being closed.
	serverLinkIdle = 2 * linkIdle
	// answerTimeout bounds how long a client may take no byte of an answer.
	answerTimeout = time.Minute
	// drainTimeout bounds how long the server reads and drops what a client still sends after a refusal. If it closed
	// the link at once, the client might not get the answer.
	drainTimeout = 5 * time.Second
	// BeatInterval is how often a writer without data sends a sign of life, and writerTimeout how long nothing may come
	// from it, even in the middle of a message. The connection alone shows nothing: the kernel keeps it up for a
	// process that was stopped.
	BeatInterval, writerTimeout = 5 * time.Second, 20 * time.Second
	// writesPoll is how often EndWrites looks whether it is done.
	writesPoll = 20 * time.Millisecond
	// pieceBytes is how much of a shard is received before it is written.
	pieceBytes = 256 << 10
)

// Names of calls in traces. The caller's span has their errors.
const spanRead, spanWrite = "read shard", "write shard"

// Admit returns an error unless the other end of a connection may read and write shards here as a node of that cluster.
type Admit func(conn net.Conn, clusterID string) error

// LinkServer answers other nodes' calls over links. Safe for concurrent use.
type LinkServer struct {
	// Tracer continues the callers' traces; nil for none. It is set before Serve.
	Tracer trace.Tracer

	server *Service
	admit  Admit
	// writes counts the shards that are being received. No more are accepted once stopping is set.
	writes   atomic.Int64
	stopping atomic.Bool

	mu sync.Mutex // guards the fields below
	// conns has all connections, and whether a call is running on each.
	conns   map[net.Conn]bool
	closing bool
	idle    sync.Cond // signalled on mu when a connection is closed
}

// NewLinkServer returns a server for the connections that admit accepts.
func NewLinkServer(server *Service, admit Admit) *LinkServer {
	l := &LinkServer{server: server, admit: admit, conns: make(map[net.Conn]bool)}
	l.idle.L = &l.mu
	return l
}

// Serve serves a listener's connections until it is closed, and returns its error.
func (s *LinkServer) Serve(listener net.Listener) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		if !s.begin(conn) {
			_ = conn.Close() // The client notices either way.
			continue
		}
		go s.serve(conn) // ends with the connection, or when the disk answers
	}
}

// EndWrites accepts no more shards, and waits until the writers of those that have begun have ended them, or ctx ends.
func (s *LinkServer) EndWrites(ctx context.Context) {
	s.stopping.Store(true)
	for s.writes.Load() > 0 && loop.Sleep(ctx, writesPoll) == nil {
	}
}

// Shutdown closes each link when its call ends. When ctx ends, it closes the rest.
func (s *LinkServer) Shutdown(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	stop := context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.idle.Broadcast()
	})
	defer stop()
	for conn, busy := range s.conns {
		if !busy {
			newLink(conn).abort()
		}
	}
	for len(s.conns) > 0 && ctx.Err() == nil {
		s.idle.Wait()
	}
	for conn := range s.conns {
		newLink(conn).abort()
	}
}

func (s *LinkServer) begin(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closing {
		s.conns[conn] = false
	}
	return !s.closing
}

// setBusy records whether a call is running on a connection. It returns false if no more calls may follow.
func (s *LinkServer) setBusy(conn net.Conn, busy bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[conn] = busy
	return busy || !s.closing
}

func (s *LinkServer) end(conn net.Conn) {
	_ = conn.Close() // The connection is done either way.
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, conn)
	s.idle.Broadcast()
}

func (s *LinkServer) serve(conn net.Conn) {
	defer s.end(conn)
	l := newLink(conn)
	for {
		call := &proto.ShardCall{}
		if conn.SetReadDeadline(time.Now().Add(serverLinkIdle)) != nil {
			return
		}
		if _, bulk, err := l.receive(call, maxCallBytes); err != nil || bulk > 0 || conn.SetReadDeadline(time.Time{}) != nil {
			return // The client has gone, or does not follow the protocol.
		}
		s.setBusy(conn, true)
		if !s.answer(l, call) || !s.setBusy(conn, false) {
			return
		}
	}
}

// answer answers a call. It returns false if the link can't be used any more.
func (s *LinkServer) answer(l *link, call *proto.ShardCall) bool {
	ctx, cancel := context.Background(), context.CancelFunc(func() {})
	if timeout := call.GetTimeoutMs(); timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, time.Duration(min(timeout, uint64(time.Hour.Milliseconds())))*time.Millisecond)
	}
	defer cancel()
	err := s.admit(l.conn, call.GetClusterId())
	if err == nil {
		err = checkNode(call.GetNodeId(), s.server.node)
	}
	switch {
	case err != nil:
		return reply(l, nil, err)
	case call.GetRead() != nil:
		_, span := traces.Answer(ctx, s.Tracer, spanRead, call.GetTraceparent())
		defer span.End(nil)
		return s.server.answerRead(ctx, l, call.GetRead())
	case call.GetWrite() != nil:
		_, span := traces.Answer(ctx, s.Tracer, spanWrite, call.GetTraceparent())
		defer span.End(nil)
		s.writes.Add(1)
		defer s.writes.Add(-1)
		if s.stopping.Load() {
			return reply(l, nil, fmt.Errorf("the node is stopping: %w", disk.ErrClosed))
		}
		return s.server.answerWrite(l, call.GetWrite())
	}
	return reply(l, nil, fmt.Errorf("neither a read nor a write: %w", layout.ErrInvalid))
}

// reply sends an answer with its bulk, or an error instead.
func reply(l *link, answer *proto.ShardAnswer, err error, bulk ...[]byte) bool {
	if err != nil {
		s := status.Convert(toStatus(err))
		answer, bulk = &proto.ShardAnswer{Code: uint32(s.Code()), Error: s.Message()}, nil
	}
	l.meter.Arm(answerTimeout)
	defer l.meter.Disarm()
	return l.send(answer, bulk...) == nil
}

// answerRead sends cells from a pooled buffer.
func (s *Service) answerRead(ctx context.Context, l *link, request *proto.ReadShardRequest) bool {
	checksums, cells, err := s.readShard(ctx, request, func() (<-chan struct{}, func()) { return watchHangUp(l.conn) })
	if cells == nil {
		return reply(l, nil, err)
	}
	defer cells.Release()
	return reply(l, &proto.ShardAnswer{CellChecksums: checksums}, err, cells.Data)
}

// watchHangUp closes gone when the client closes the connection; the client must not send anything meanwhile. stop ends
// the watch.
func watchHangUp(conn net.Conn) (gone <-chan struct{}, stop func()) {
	ended, hungUp := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		if _, err := conn.Read(make([]byte, 1)); !isTimeout(err) {
			close(hungUp)
		}
	}()
	return hungUp, func() {
		_ = conn.SetReadDeadline(time.Unix(1, 0)) // fails only if the connection is closed
		<-ended
		_ = conn.SetReadDeadline(time.Time{}) // likewise
	}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// answerWrite receives and stores a shard.
func (s *Service) answerWrite(l *link, header *proto.ShardHeader) bool {
	w, err := s.disks.Create(header)
	if err != nil {
		return reply(l, nil, err)
	}
	defer w.Abort()
	promised, err := w.Promise()
	if err != nil {
		return reply(l, nil, err)
	}
	if !reply(l, &proto.ShardAnswer{PromisedBytes: promised}, nil) {
		return false
	}
	trailer, err := s.receiveShard(l, w)
	if err == nil {
		var fileBytes uint64
		if fileBytes, err = w.Commit(trailer); err == nil {
			return reply(l, &proto.ShardAnswer{FileBytes: fileBytes}, nil)
		}
	}
	if !errors.Is(err, errLinkBroken) && reply(l, nil, err) {
		drain(l.conn)
	}
	return false
}

// errLinkBroken means that there is no client left to answer.
var errLinkBroken = errors.New("link broken")

// receiveShard writes a shard's bytes and returns its trailer.
func (s *Service) receiveShard(l *link, w *disk.ShardWriter) (*proto.ShardTrailer, error) {
	for {
		trailer := &proto.ShardTrailer{}
		l.meter.Arm(s.writerTimeout)
		last, bulk, err := l.receive(trailer, maxHeadBytes)
		l.meter.Disarm()
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errLinkBroken, err)
		}
		if err := s.receivePieces(l, w, bulk); err != nil {
			return nil, err
		}
		if last {
			return trailer, nil
		}
	}
}

// receivePieces writes the bulk of a message. It holds memory only while the bulk arrives.
func (s *Service) receivePieces(l *link, w *disk.ShardWriter, bulk int) error {
	if bulk == 0 {
		return nil
	}
	piece := s.buffers.Overdraw(min(bulk, pieceBytes))
	defer piece.Release()
	for bulk > 0 {
		data := piece.Data[:min(bulk, pieceBytes)]
		l.meter.Arm(s.writerTimeout)
		err := l.receiveBulk(data)
		l.meter.Disarm()
		if err != nil {
			return fmt.Errorf("%w: %w", errLinkBroken, err)
		}
		if err := w.Write(data); err != nil {
			return err
		}
		bulk -= len(data)
	}
	return nil
}

// drain drops what the client still sends until it has read the answer and hangs up.
func drain(conn net.Conn) {
	if conn.SetReadDeadline(time.Now().Add(drainTimeout)) == nil {
		_, _ = io.Copy(io.Discard, conn) // Errors don't matter here.
	}
}
