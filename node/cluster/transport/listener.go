// Package transport is the cluster port: who may connect (gate.go), and what the connections carry: Raft, gRPC (grpc.go),
// its most frequent calls (lines.go) and links for shards (links.go).
package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

const (
	// handshakeTimeout is how long a handshake may move no byte. longestHandshake bounds how long a stranger can hold a
	// connection to the cluster port.
	handshakeTimeout = 5 * time.Second
	longestHandshake = 20 * time.Second
	// maxHandshakes bounds the connections that have not yet shown a certificate or asked for
	// one, and maxHandshakesOfHost those of one host. Above that a random one is closed for
	// each new one: a flood of silent connections then keeps no node out, since a node's
	// handshake takes only an instant.
	maxHandshakes       = 128
	maxHandshakesOfHost = 64
	// maxEnrollments bounds the concurrent enrolments; further nodes are cut off, and retry.
	// Until a node has sent its request it counts as a handshake.
	maxEnrollments = 16
	// acceptBacklog is how many connections of one protocol may wait for its server.
	acceptBacklog = 64
	// acceptRetryDelay is the pause after a failed accept, for example when the process is
	// out of file descriptors.
	acceptRetryDelay = 50 * time.Millisecond
)

// Protocols on the cluster port, selected in the TLS handshake (ALPN). Nodes without a
// certificate use one more: identity.ProtocolEnroll.
const (
	protocolRaft = "atoll-raft/2"
	protocolGRPC = "h2"
	// protocolShards is for links, over which nodes read and write each other's shards (blobstore/link/link.go).
	protocolShards = "atoll-shards/1"
	// protocolLines is for lines (line/line.go).
	protocolLines = "atoll-lines/1"
	// protocolProbe is for measurements of the network (probe.go).
	protocolProbe = "atoll-probe/1"
)

// Dialer opens a TCP connection. Tests replace it to cut connections.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Listener serves Raft, gRPC, lines and links for shards on one port. No server sees a byte before
// the connection has shown a valid certificate. Without one, a node can only enrol.
type Listener struct {
	tcp  net.Listener
	tls  *identity.TLS
	dial Dialer
	log  zerolog.Logger
	// Enroll serves a connection of identity.ProtocolEnroll from a host, and closes it; nil to refuse them. It calls begin
	// once it has read the request, and stops if that returns false.
	Enroll func(conn net.Conn, host netip.Addr, begin func() bool)
	// Gate decides what a node may do; nil to allow everything.
	Gate *Gate
	// Pacer paces what this node sends to others; nil for no pacing.
	Pacer *flow.Pacer

	Raft, GRPC, Lines, Shards ProtocolListener
	closing                   chan struct{}
	closeOnce                 sync.Once

	mu         sync.Mutex // guards the fields below
	conns      map[*nodeConn]struct{}
	handshakes []*newcomer // under way
}

// newcomer is a connection that has not yet shown a certificate or asked for one.
type newcomer struct {
	host netip.Addr
	conn net.Conn
}

// nodeConn is a connection that another node opened.
type nodeConn struct {
	*tls.Conn
	owner    *Listener
	protocol string
	// node is from the certificate that was shown, and issuer the authority that signed it;
	// the zero hash for a certificate from a file.
	node   identity.Certified
	issuer identity.AuthorityHash
	// told says that the node had been removed before it connected: it may stay connected to be told so.
	told bool
}

// Close closes the connection and stops tracking it.
func (c *nodeConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.conns, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// NewListener returns the cluster port on an open TCP port. It accepts nothing until Run.
func NewListener(tcp net.Listener, own *identity.TLS, dial Dialer, log zerolog.Logger) *Listener {
	l := &Listener{
		tcp: tcp, tls: own, dial: dial, log: log, closing: make(chan struct{}),
		conns: make(map[*nodeConn]struct{}),
	}
	l.Raft = ProtocolListener{owner: l, conns: make(chan net.Conn, acceptBacklog)}
	l.GRPC = ProtocolListener{owner: l, conns: make(chan net.Conn, acceptBacklog)}
	l.Lines = ProtocolListener{owner: l, conns: make(chan net.Conn, acceptBacklog)}
	l.Shards = ProtocolListener{owner: l, conns: make(chan net.Conn, acceptBacklog)}
	return l
}

// Run accepts connections until the listener is closed.
func (l *Listener) Run(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	enrollments := make(chan struct{}, maxEnrollments)
	var running sync.WaitGroup
	defer running.Wait()
	config := l.tls.Server(protocolGRPC, protocolRaft, protocolLines, protocolShards, protocolProbe)
	for {
		conn, err := l.tcp.Accept()
		if err != nil {
			select {
			case <-l.closing:
				return nil
			default:
			}
			if errors.Is(err, net.ErrClosed) {
				_ = l.Close() // The protocols' servers can't stop while they wait for connections.
				return fmt.Errorf("accept on cluster port: %w", err)
			}
			select {
			case <-time.After(acceptRetryDelay):
			case <-l.closing:
			}
			continue
		}
		begun := l.begin(conn)
		running.Go(func() {
			defer l.end(begun)
			paced := flow.NewConn(conn)
			secured := tls.Server(link.NewCorkedConn(paced), config)
			if l.shake(ctx, secured) == nil {
				joinLane(l.Pacer, paced, secured.ConnectionState(), "answers")
				l.admit(secured, begun, enrollments)
			}
		})
	}
}

// begin registers a handshake. At a limit it closes a random other one, of the same host
// if that has too many.
func (l *Listener) begin(conn net.Conn) *newcomer {
	begun := &newcomer{host: hostOf(conn), conn: conn}
	l.mu.Lock()
	var same, broken []*newcomer
	for _, h := range l.handshakes {
		if h.host == begun.host {
			same = append(same, h)
		}
	}
	switch {
	case len(same) >= maxHandshakesOfHost:
		broken = append(broken, same[rand.IntN(len(same))])
	case len(l.handshakes) >= maxHandshakes:
		broken = append(broken, l.handshakes[rand.IntN(len(l.handshakes))])
	}
	l.handshakes = slices.DeleteFunc(l.handshakes, func(h *newcomer) bool { return slices.Contains(broken, h) })
	l.handshakes = append(l.handshakes, begun)
	l.mu.Unlock()
	for _, h := range broken {
		_ = h.conn.Close() // its handshake fails; a node tries again
	}
	return begun
}

// end removes a handshake from the list. It can be called more than once.
func (l *Listener) end(begun *newcomer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.handshakes = slices.DeleteFunc(l.handshakes, func(h *newcomer) bool { return h == begun })
}

// shake does the TLS handshake, and closes the connection if it fails.
func (l *Listener) shake(ctx context.Context, conn *tls.Conn) error {
	err := shakeHands(ctx, conn, handshakeTimeout)
	if err != nil {
		l.tls.Complain(err)
		l.log.Debug().Err(err).Stringer("remote", conn.RemoteAddr()).Msg("refused connection to cluster port")
		conn.Close()
	}
	return err
}

// admit passes a connection to the server of its protocol.
func (l *Listener) admit(conn *tls.Conn, begun *newcomer, enrollments chan struct{}) {
	state := conn.ConnectionState()
	var target *ProtocolListener
	switch state.NegotiatedProtocol {
	case protocolRaft:
		target = &l.Raft
	case protocolGRPC:
		target = &l.GRPC
	case protocolLines:
		target = &l.Lines
		keepAlive(begun.conn)
	case protocolShards:
		target = &l.Shards
		keepAlive(begun.conn)
	case protocolProbe:
	case identity.ProtocolEnroll:
		l.admitStranger(conn, begun, enrollments)
		return
	default: // crypto/tls admits clients that offer no protocol, or only http/1.1
		conn.Close()
		return
	}
	l.end(begun)
	admitted, err := l.track(conn, state)
	if err != nil {
		l.log.Info().Err(err).Stringer("remote", conn.RemoteAddr()).Msg("refused connection to cluster port")
		_ = admitted.Close() // refused
		return
	}
	if target == nil {
		go l.serveProbe(admitted) // ends with the connection
		return
	}
	timer := time.NewTimer(handshakeTimeout)
	defer timer.Stop()
	select {
	case target.conns <- admitted:
	case <-timer.C:
		_ = admitted.Close() // its server accepts nothing
	case <-l.closing:
		_ = admitted.Close() // no server any more
	}
}

// admitStranger serves a node that has no certificate yet, unless too many are being
// enrolled.
func (l *Listener) admitStranger(conn *tls.Conn, begun *newcomer, enrollments chan struct{}) {
	if l.Enroll == nil {
		conn.Close()
		return
	}
	taken := false
	l.Enroll(conn, begun.host, func() bool {
		l.end(begun)
		select {
		case enrollments <- struct{}{}:
			taken = true
		default: // the node retries
		}
		return taken
	})
	if taken {
		<-enrollments
	}
}

// track registers a connection under its node. It returns the connection even with an error, to be closed.
func (l *Listener) track(conn *tls.Conn, state tls.ConnectionState) (*nodeConn, error) {
	admitted := &nodeConn{Conn: conn, owner: l, protocol: state.NegotiatedProtocol}
	node, err := identity.CertifiedNode(state.PeerCertificates[0]) // verified in the handshake
	if err != nil {
		return admitted, err
	}
	admitted.node, admitted.issuer = node, l.tls.Issuer(state.PeerCertificates[0])
	if l.Gate != nil {
		admitted.told = l.Gate.standing(node) == standingRemoved
	}
	l.mu.Lock()
	l.conns[admitted] = struct{}{}
	l.mu.Unlock()
	// A node removed since the check above is found by cut.
	if admitted.told && admitted.protocol == protocolRaft {
		return admitted, fmt.Errorf("node %s was removed from the cluster", node)
	}
	return admitted, nil
}

// cut closes the connections opened by other nodes that which selects.
func (l *Listener) cut(which func(*nodeConn) bool) (broken int) {
	l.mu.Lock()
	var chosen []*nodeConn
	for conn := range l.conns {
		if which(conn) {
			chosen = append(chosen, conn)
		}
	}
	l.mu.Unlock()
	for _, conn := range chosen {
		_ = conn.NetConn().Close() // without a TLS close_notify, which could block
	}
	return len(chosen)
}

// Close closes the port for all protocols.
func (l *Listener) Close() error {
	var err error
	l.closeOnce.Do(func() {
		close(l.closing)
		err = l.tcp.Close()
	})
	return err
}

// ProtocolListener is one protocol's share of the cluster port. Dial makes it the stream
// layer that Raft needs.
type ProtocolListener struct {
	owner *Listener
	conns chan net.Conn
}

// Accept implements net.Listener.
func (p *ProtocolListener) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.owner.closing:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port stays open for the other protocols.
func (p *ProtocolListener) Close() error { return nil }

// Addr implements net.Listener.
func (p *ProtocolListener) Addr() net.Addr { return p.owner.tcp.Addr() }

// Dial opens a connection for Raft's own messages. The timeout is how long the other node may be silent.
func (p *ProtocolListener) Dial(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conn, err := p.owner.dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	// Any node will do here: consensus knows the id, and checks the certificate with Gate.CheckConn.
	return secure(context.Background(), conn, p.owner.tls.Client(protocolRaft, identity.Certified{}), p.owner.Pacer, timeout)
}

// hostOf returns the address by which connections are limited.
func hostOf(conn net.Conn) netip.Addr {
	address, err := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil {
		return netip.Addr{}
	}
	host := address.Addr().Unmap().WithZone("")
	if host.Is6() { // one machine can use a whole /64
		prefix, err := host.Prefix(64)
		if err != nil {
			return host
		}
		return prefix.Addr()
	}
	return host
}
