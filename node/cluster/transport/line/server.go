package line

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/atollregistry/atoll/proto"
)

const (
	// maxAge ends lines that their clients should have replaced long before.
	maxAge = 15 * time.Minute
	// maxServed bounds the lines of all clients; further ones are closed before the greeting.
	maxServed = 512
)

// Admit returns the context for a call that has come on a connection, or an error with a gRPC code to refuse it.
type Admit func(ctx context.Context, conn net.Conn, call *proto.LineCall) (context.Context, error)

// Server answers calls on lines with the handlers of gRPC services.
type Server struct {
	admit   Admit
	methods map[string]method
	// ctx ends when calls are not waited for any more.
	ctx     context.Context
	cancel  context.CancelFunc
	serving sync.WaitGroup

	mu sync.Mutex // guards both
	// busy has all lines, and whether a call is running on each.
	busy    map[*line]bool
	closing bool
}

type method struct {
	service any
	handle  grpc.MethodHandler
}

// NewServer returns a server without services.
func NewServer(admit Admit) *Server {
	s := &Server{admit: admit, methods: map[string]method{}, busy: map[*line]bool{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// RegisterService implements grpc.ServiceRegistrar, for unary methods. It must come before Serve.
func (s *Server) RegisterService(description *grpc.ServiceDesc, service any) {
	for _, m := range description.Methods {
		s.methods["/"+description.ServiceName+"/"+m.MethodName] = method{service, m.Handler}
	}
}

// Serve serves a listener's connections until it is closed, and returns its error.
func (s *Server) Serve(listener net.Listener) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		if l := newLine(conn); !s.begin(l) {
			s.end(l)
		}
	}
}

// Shutdown closes each line when its call is answered. When ctx ends, it cancels the calls that are left.
func (s *Server) Shutdown(ctx context.Context) {
	defer s.cancel()
	s.abort(false)
	defer context.AfterFunc(ctx, func() { s.abort(true); s.cancel() })()
	s.serving.Wait()
}

// abort refuses further calls, and closes the idle lines or all.
func (s *Server) abort(all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	for l, busy := range s.busy {
		if all || !busy {
			l.abort()
		}
	}
}

func (s *Server) begin(l *line) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing || len(s.busy) >= maxServed {
		return false
	}
	s.busy[l] = false
	s.serving.Go(func() { s.serve(l) })
	return true
}

// setBusy returns false if the line is to be closed.
func (s *Server) setBusy(l *line, busy bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy[l] = busy
	return !s.closing
}

func (s *Server) end(l *line) {
	l.abort()
	_ = l.conn.Close() // for a listener that keeps track
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.busy, l)
}

func (s *Server) serve(l *line) {
	defer s.end(l)
	if l.conn.SetDeadline(time.Now().Add(maxAge)) != nil || l.send(&proto.LineAnswer{}) != nil {
		return
	}
	for {
		var call proto.LineCall
		if l.receive(&call, maxHeadBytes) != nil || !s.setBusy(l, true) || s.answer(l, &call) != nil || !s.setBusy(l, false) {
			return
		}
	}
}

// answer reads a call's request and answers it. After an error the line can't be used any more.
func (s *Server) answer(l *line, call *proto.LineCall) (broken error) {
	receive := func(request any) error {
		broken = l.receive(request.(pb.Message), maxMessageBytes)
		return broken
	}
	m, known := s.methods[call.GetMethod()]
	ctx, err := s.admit(s.ctx, l.conn, call)
	if err == nil && !known {
		err = status.Errorf(codes.Unimplemented, "unknown method %q", call.GetMethod())
	}
	var response any
	if err == nil {
		response, err = m.handle(m.service, ctx, receive, nil)
	} else {
		_ = receive(&emptypb.Empty{}) // The next call comes after it.
	}
	switch {
	case broken != nil:
		return broken
	case err != nil:
		refusal := status.Convert(err)
		return l.send(&proto.LineAnswer{Code: uint32(refusal.Code()), Error: strings.ToValidUTF8(refusal.Message(), "?")})
	}
	return l.send(&proto.LineAnswer{}, response.(pb.Message))
}
