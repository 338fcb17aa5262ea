package consensus

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"
)

const (
	// raftConnPool is how many idle connections to each node are kept: for heartbeats, for entries, and one spare.
	raftConnPool = 3
	// raftCallsInFlight of 1 turns off the library's pipelining. Pipelining brings no measurable gain and can deadlock: if a
	// follower refuses a message, sender and receiver may wait for each other for ever, while heartbeats continue and nobody
	// elects another leader (hashicorp/raft issue 612, grafana/pyroscope pull 5518). And overlap.go needs all answers to pass
	// through AppendEntries.
	raftCallsInFlight = 1
	// snapshotBytesPerTimeout is how much of a snapshot a node must take within
	// each Config.NetworkTimeout, on average.
	snapshotBytesPerTimeout = 4 << 20
)

// transport is the library's, but addresses nodes by id as well, so that a connection reaches that very node. A node whose disk was
// wiped listens at its old address under a new id and has forgotten what it acknowledged: its vote must not count as the old
// one's.
type transport struct {
	*raft.NetworkTransport
	// prompt is for calls that are useless after Config.ElectionTimeout.
	prompt  *raft.NetworkTransport
	streams *streams
	// inbox has the messages for Raft: those of other nodes, and those that this one makes itself.
	inbox chan raft.RPC
	lull  *lull
	disk  *disk
}

var _ raft.WithPreVote = transport{}

// idSeparator separates id and address in the addresses that the library dials.
const idSeparator = "@"

func nodeAt(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + idSeparator + address
}

// AppendEntriesPipeline implements raft.Transport.
func (t transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	return t.NetworkTransport.AppendEntriesPipeline(id, nodeAt(id, target))
}

// AppendEntries implements raft.Transport. After a success the library reads the node's address without a lock, which is a race while
// that address changes. So meanwhile the answer counts as lost, and the library sends the entries again.
func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.lull.hold(id, args)
	err := t.NetworkTransport.AppendEntries(id, nodeAt(id, target), args, resp)
	t.lull.sent(id, args, err == nil && resp.Success)
	if sent := len(args.Entries); err == nil && sent > 0 {
		err = t.disk.awaitDurable(args.Entries[sent-1].Index) // see overlap.go
	}
	if now := t.streams.configured(string(id), string(target)); err == nil && len(args.Entries) > 0 && now != string(target) {
		return fmt.Errorf("node %s is moving from %s to %s", id, target, now)
	}
	return err
}

// SetHeartbeatHandler implements raft.Transport. The library handles heartbeats beside its main loop, so that a slow disk does
// not delay them. But one that changes role or term there races with that loop: a leader may append an entry under its
// successor's term, or an older term be written last. So these wait in line like any other message.
func (t transport) SetHeartbeatHandler(atOnce func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(heartbeat raft.RPC) {
		r := t.streams.raft.Load()
		if r != nil && r.State() == raft.Follower && heartbeat.Command.(*raft.AppendEntriesRequest).Term == r.CurrentTerm() {
			atOnce(heartbeat)
			return
		}
		select {
		case t.inbox <- heartbeat:
		case <-t.streams.closing:
		}
	})
}

// RequestVote implements raft.Transport.
func (t transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.prompt.RequestVote(id, nodeAt(id, target), args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.prompt.RequestPreVote(id, nodeAt(id, target), args, resp)
}

// InstallSnapshot implements raft.Transport.
func (t transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, nodeAt(id, target), args, resp, data)
}

// TimeoutNow implements raft.Transport.
func (t transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.prompt.TimeoutNow(id, nodeAt(id, target), args, resp)
}

// newTransport starts the library's transports on the network.
func newTransport(cfg *Config, streams *streams, log *disk) transport {
	library := func(stream raft.StreamLayer, pool int, timeout time.Duration) *raft.NetworkTransport {
		return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:                  stream,
			MaxPool:                 pool,
			MaxRPCsInFlight:         raftCallsInFlight,
			Timeout:                 timeout,
			Logger:                  newRaftLogger(cfg.Logger),
			MsgpackUseNewTimeFormat: true,
		})
	}
	patient := library(streams, raftConnPool, cfg.NetworkTimeout)
	patient.TimeoutScale = snapshotBytesPerTimeout
	// A candidate waits for up to twice the timeout. Connections are not kept: most would be broken by the next election, and each
	// would cost a vote.
	prompt := library(promptStreams{streams, cfg.ElectionTimeout}, 0, 2*cfg.ElectionTimeout)
	return transport{patient, prompt, streams, make(chan raft.RPC), newLull(lullTimeouts*cfg.HeartbeatTimeout, streams.closing), log}
}

// Close implements raft.WithClose.
func (t transport) Close() error { return errors.Join(t.NetworkTransport.Close(), t.prompt.Close()) }

// Consumer implements raft.Transport.
func (t transport) Consumer() <-chan raft.RPC { return t.inbox }

// forward passes on messages of other nodes until the replica ends.
func (t transport) forward(over <-chan struct{}) {
	from := t.NetworkTransport.Consumer()
	for {
		select {
		case message := <-from:
			select {
			case t.inbox <- message:
			case <-over:
				return
			}
		case <-over:
			return
		}
	}
}

// streams carries Raft's messages over a Network. It tracks all connections to be able to close them: on an accepted connection the
// library waits for the next byte without a limit, even in the middle of a snapshot.
type streams struct {
	network Network
	id      string
	group   func() string                // Config.GroupID
	holds   func(net.Conn, string) error // Config.Holds
	address address                      // of this node in the configuration
	log     zerolog.Logger
	// whereabouts is Config.Whereabouts.
	whereabouts func(nodeID, address string) []string
	// raft is nil until it runs.
	raft atomic.Pointer[raft.Raft]
	// attempts is shared by both transports.
	attempts *attempts

	closing chan struct{} // closed by Close
	// hungUp has a token if a connection from another node was closed.
	hungUp chan struct{}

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
	return &streams{
		network: network, id: cfg.NodeID, group: cfg.GroupID, holds: cfg.Holds, address: address(cfg.Address), log: cfg.Logger, whereabouts: cfg.Whereabouts,
		attempts: newAttempts(), closing: make(chan struct{}), hungUp: make(chan struct{}, 1), conns: make(map[*streamConn]struct{}),
	}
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
func (s *streams) Addr() net.Addr { return s.address }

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

// isCalledBy reports whether a node has a connection open to this one.
func (s *streams) isCalledBy(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.conns {
		if conn.caller.Load() == id {
			return true
		}
	}
	return false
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
	greeting sync.Once
	refused  error
	caller   atomic.Value // its id, once the greeting is accepted
}

// Read implements net.Conn.
func (c *streamConn) Read(p []byte) (int, error) {
	if c.incoming {
		c.greeting.Do(func() { c.refused = c.owner.greet(c) })
		if c.refused != nil {
			return 0, c.refused
		}
	}
	return c.Conn.Read(p)
}

// Close implements net.Conn.
func (c *streamConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.conns, c)
	c.owner.mu.Unlock()
	if c.incoming {
		select {
		case c.owner.hungUp <- struct{}{}:
		default:
		}
	}
	return c.Conn.Close()
}
