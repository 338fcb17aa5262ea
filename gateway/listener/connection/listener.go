// Package connection accepts clients' connections: it limits their number, reads the PROXY protocol, and closes them
// without failing a request.
package connection

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
)

// noteInterval is the shortest time between two equal warnings.
const noteInterval = time.Minute

// ListenerConfig configures a listener.
type ListenerConfig struct {
	// MaxConnections limits open connections; more are closed at once. Each takes a file descriptor, and a node that
	// has run out of them can neither open shards nor reach other nodes.
	MaxConnections int
	// PlainHTTP says that the port does not speak TLS.
	PlainHTTP bool
	// TrustedProxies are the networks of proxies whose PROXY headers are believed.
	TrustedProxies []netip.Prefix
	// ProxyNotes collects PROXY headers from others; nil for nowhere.
	ProxyNotes *proxies.Notes
	// Pacer shares the node's link between clients and other nodes; nil for no pacing.
	Pacer  *flow.Pacer
	Logger zerolog.Logger
	// Metrics is where metrics are registered; nil for nowhere.
	Metrics prometheus.Registerer
}

// NewListener limits the connections of a TCP listener. On a port for plain HTTP it warns when a client speaks TLS:
// net/http answers with a plain-text 400, which Go clients such as docker report as "server gave HTTP response to HTTPS
// client".
func NewListener(listener net.Listener, cfg ListenerConfig) net.Listener {
	if cfg.ProxyNotes == nil {
		cfg.ProxyNotes = &proxies.Notes{}
	}
	l := &boundListener{Listener: listener, cfg: cfg, corked: make(chan struct{}, maxCorked)}
	l.refused = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "atoll_gateway_connections_refused_total", Help: "Connections to the registry port that were closed at once, since there were too many.",
	})
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(l.refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "atoll_gateway_connections", Help: "Connections that clients have open to the registry port.",
		}, func() float64 { return float64(l.open.Load()) }))
	}
	return l
}

type boundListener struct {
	net.Listener
	cfg     ListenerConfig
	open    atomic.Int64
	refused prometheus.Counter
	// corked has an element for each connection that is corked.
	corked chan struct{}
	// fullNoted and plainNoted are the times of the last warnings, in Unix nanoseconds.
	fullNoted, plainNoted atomic.Int64
}

// Accept implements net.Listener.
func (l *boundListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		tcp, ok := conn.(*net.TCPConn)
		if err != nil || !ok {
			return conn, err
		}
		if l.open.Add(1) <= int64(l.cfg.MaxConnections) {
			return l.bind(tcp), nil
		}
		l.open.Add(-1)
		l.refused.Inc()
		// A reset leaves no state behind, not even for the connection's end.
		_ = tcp.SetLinger(0)
		tcp.Close()
		if mayWarn(&l.fullNoted) {
			l.cfg.Logger.Warn().Int("connections", l.cfg.MaxConnections).Stringer("remote", tcp.RemoteAddr()).
				Msg("refusing connections: limits.connections reached")
		}
	}
}

func (l *boundListener) bind(conn *net.TCPConn) *boundConn {
	bound := &boundConn{TCPConn: conn, listener: l, paced: flow.NewConn(conn)}
	if proxies.IsTrusted(bound.peer(), l.cfg.TrustedProxies) {
		bound.header = proxies.NewHeader(conn, headerTimeout)
		bound.paced.Source = bound.header
	}
	l.cfg.Pacer.JoinClients(bound.paced)
	bound.in = buffer.NewReadAhead(bound.paced)
	bound.out = buffer.NewCork(bound.paced)
	return bound
}

// Close implements net.Listener. It may be called repeatedly, as http.Server does.
func (l *boundListener) Close() error {
	if err := l.Listener.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// Taken returns the share of connection slots in use.
func (l *boundListener) Taken() float64 {
	return float64(l.open.Load()) / float64(l.cfg.MaxConnections)
}

// scarceFrom is the share of connection slots in use from which none is kept alive. A client that leaks connections can't take the rest.
const scarceFrom = 0.9

// IsScarce reports whether a request's connection should be closed after it, to leave its slot to others.
func IsScarce(r *http.Request) bool {
	conn, ok := r.Context().Value(connKey{}).(*boundConn)
	return ok && conn.listener.Taken() > scarceFrom
}

// mayWarn reports whether a warning may be logged again, and records that it is.
func mayWarn(noted *atomic.Int64) bool {
	now, last := time.Now().UnixNano(), noted.Load()
	return now-last >= int64(noteInterval) && noted.CompareAndSwap(last, now)
}

// boundConn is an accepted connection. It embeds the TCP connection so that net/http can close one direction.
type boundConn struct {
	*net.TCPConn
	listener *boundListener
	// header is the PROXY header of a trusted proxy; nil for other peers.
	header *proxies.Header
	paced  *flow.Conn
	in     *buffer.ReadAhead
	out    *buffer.Cork
	corked atomic.Bool
	// checked is only used by net/http's reader, one goroutine at a time.
	checked bool
	closed  sync.Once
}

// Read implements net.Conn.
func (c *boundConn) Read(p []byte) (n int, err error) {
	n, err = c.in.Read(p)
	if !c.checked && (n > 0 || err != nil) {
		c.checked = true
		c.warnOfMismatch(p[:n])
	}
	return n, err
}

// Write implements net.Conn.
func (c *boundConn) Write(p []byte) (int, error) { return c.out.Write(p) }

// ReadFrom lets net/http have the kernel send files.
func (c *boundConn) ReadFrom(r io.Reader) (int64, error) { return c.paced.ReadFrom(r) }

// SetDeadline implements net.Conn.
func (c *boundConn) SetDeadline(t time.Time) error { return c.paced.SetDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (c *boundConn) SetWriteDeadline(t time.Time) error { return c.paced.SetWriteDeadline(t) }

// peer is the other end of the connection: a proxy or the client.
func (c *boundConn) peer() netip.Addr {
	address, ok := c.TCPConn.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return address.AddrPort().Addr().Unmap()
}

// warnOfMismatch warns if the first bytes show that the connection will fail.
func (c *boundConn) warnOfMismatch(first []byte) {
	cfg := &c.listener.cfg
	switch {
	case c.header != nil && c.header.Refused() != nil:
		cfg.ProxyNotes.Add(proxies.NoteHeader, cfg.Logger, "refusing connections from proxy %s: %v", c.peer(), c.header.Refused())
	case c.header != nil && proxies.IsHeader(first):
		cfg.ProxyNotes.Add(proxies.NoteHeader, cfg.Logger, "refusing connections from proxy %s: they begin with two PROXY headers. "+
			"Configure it to consume the header of the proxy before it", c.peer())
	case proxies.IsHeader(first):
		cfg.ProxyNotes.Add(proxies.NoteHeader, cfg.Logger, "refusing connections from %s: it sends PROXY headers but is not in registry.trusted-proxies. "+
			"If it is your balancer, add it there", c.peer())
	case cfg.PlainHTTP && isClientHello(first) && mayWarn(&c.listener.plainNoted):
		cfg.Logger.Warn().Stringer("remote", c.RemoteAddr()).
			Msg("client speaks TLS to the plain HTTP registry port: configure it for an insecure registry, or give the node a certificate")
	}
}

// RemoteAddr implements net.Conn. It is the client's address if a trusted proxy tells it.
func (c *boundConn) RemoteAddr() net.Addr {
	if c.header != nil && c.header.Client() != nil {
		return c.header.Client()
	}
	return c.TCPConn.RemoteAddr()
}

// LocalAddr implements net.Conn. It is the address the client connected to, if known.
func (c *boundConn) LocalAddr() net.Addr {
	if c.header != nil && c.header.Server() != nil {
		return c.header.Server()
	}
	return c.TCPConn.LocalAddr()
}

// Close implements net.Conn.
func (c *boundConn) Close() error {
	c.closed.Do(func() { c.listener.open.Add(-1) })
	defer c.in.Release()
	return c.paced.Close()
}

// isClientHello reports whether a connection begins with a TLS handshake: a handshake record (22) of version 3.x with a
// ClientHello (1) (RFC 8446 sections 4 and 5.1).
func isClientHello(first []byte) bool {
	return len(first) >= 6 && first[0] == 22 && first[1] == 3 && first[5] == 1
}
