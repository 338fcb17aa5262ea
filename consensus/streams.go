package consensus

import (
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// streams carries Raft's messages over a Network. It tracks all connections to be able to close them: on an accepted connection the
// library waits for the next byte without a limit, even in the middle of a snapshot.
type streams struct {
	network Network
	cfg     *Config
	// raft is nil until it runs.
	raft atomic.Pointer[raft.Raft]
	// receiveState serves a connection that brings a state.
	receiveState func(net.Conn) error
	// attempts is shared by all transports.
	attempts *attempts

	closing chan struct{} // closed by Close

	mu     sync.Mutex // guards both
	conns  map[*streamConn]struct{}
	closed bool
}

var _ raft.StreamLayer = (*streams)(nil)

// address is a node's address in the configuration. The library would use the listener's, which may stand for all interfaces.
type address string

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return string(a) }

func newStreams(network Network, cfg *Config) *streams {
	return &streams{network: network, cfg: cfg, attempts: newAttempts(), closing: make(chan struct{}), conns: make(map[*streamConn]struct{})}
}

// Accept implements net.Listener.
func (s *streams) Accept() (net.Conn, error) {
	if s.isClosed() {
		return nil, net.ErrClosed
	}
	conn, err := s.network.Accept()
	if err != nil {
		return nil, err
	}
	return s.track(conn, true)
}

// Addr implements net.Listener.
func (s *streams) Addr() net.Addr { return address(s.cfg.Address) }

// Close closes all connections and allows no new ones. The network stays open.
func (s *streams) Close() error {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		close(s.closing)
	}
	s.mu.Unlock()
	s.breakConns(func(*streamConn) bool { return true })
	return nil
}

// breakIncoming closes the connections that other nodes opened. They will open new ones.
func (s *streams) breakIncoming() {
	s.breakConns(func(c *streamConn) bool { return c.incoming })
}

func (s *streams) breakConns(which func(*streamConn) bool) {
	s.mu.Lock()
	var broken []*streamConn
	for conn := range s.conns {
		if which(conn) {
			broken = append(broken, conn)
		}
	}
	s.mu.Unlock()
	for _, conn := range broken {
		_ = conn.Close() // whoever uses it gets the error
	}
}

func (s *streams) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

func (s *streams) track(conn net.Conn, incoming bool) (net.Conn, error) {
	tracked := &streamConn{Conn: conn, owner: s, incoming: incoming}
	s.mu.Lock()
	closed := s.closed
	if !closed {
		s.conns[tracked] = struct{}{}
	}
	s.mu.Unlock()
	if closed {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	return tracked, nil
}

// streamConn is a connection that streams tracks until it is closed.
type streamConn struct {
	net.Conn
	owner    *streams
	incoming bool
	// The first Read of an incoming connection reads the greeting.
	greeted bool
	refused error
}

// NetConn returns the connection below, for a flow.Meter.
func (c *streamConn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *streamConn) Read(p []byte) (n int, err error) {
	switch {
	case c.refused != nil:
		return 0, c.refused
	case !c.incoming || c.greeted || len(p) == 0:
		return c.Conn.Read(p)
	}
	c.greeted = true
	n, c.refused = c.readFirstByte(p[:1])
	return n, c.refused
}

// readFirstByte reads what follows the greeting. If a state follows, the connection looks unused to the library.
func (c *streamConn) readFirstByte(first []byte) (int, error) {
	if err := c.owner.greet(c.Conn); err != nil {
		return 0, err
	}
	if n, err := io.ReadFull(c.Conn, first); err != nil || first[0] != transferMark {
		return n, err
	}
	c.owner.cfg.Logger.Info().Msg("receiving the state from the leader")
	if err := c.owner.receiveState(c.Conn); err != nil {
		c.owner.cfg.Logger.Warn().Err(err).Msg("the state has not arrived; the leader will send it again")
	}
	return 0, io.EOF
}

// Close implements net.Conn.
func (c *streamConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.conns, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}
