package nettest

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// windowBytes is how much can be written to a connection before its other end reads.
	windowBytes = 512 << 10
	// packetBytes is the most that arrives in one piece.
	packetBytes = 32 << 10
)

// conn is one end of a connection. The network's lock guards it.
type conn struct {
	network *Network
	link    *link // to the peer
	address *net.TCPAddr
	peer    *conn

	readers, writers waiters
	// unread is what the peer has written, and arrived how much of that the link has delivered.
	unread  bytes.Buffer
	arrived int
	// writing is set during a Write, so that concurrent ones don't mix their bytes.
	writing bool
	// readErr is what Read returns after the bytes that have arrived, and writeErr what Write returns.
	readErr, writeErr error
	closed            bool
}

// newConn returns an end that has no peer yet. n.mu is held.
func (n *Network) newConn(l *link, address *net.TCPAddr) *conn {
	c := &conn{network: n, link: l, address: address}
	c.readers.L = &n.mu
	c.writers.L = &n.mu
	n.conns[c] = struct{}{}
	return c
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.opError("read", net.ErrClosed)
		case c.readers.expired():
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case c.readErr != nil && (c.arrived == 0 || !errors.Is(c.readErr, io.EOF)):
			return 0, c.readErr
		case c.arrived > 0 || len(p) == 0:
			n := copy(p, c.unread.Next(min(len(p), c.arrived)))
			c.arrived -= n
			c.peer.writers.Broadcast()
			return n, nil
		}
		c.readers.Wait()
	}
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for c.writing {
		c.writers.Wait()
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.writers.Broadcast()
	}()
	written := 0
	for written < len(p) {
		size := min(len(p)-written, packetBytes, windowBytes-c.peer.unread.Len())
		switch {
		case c.closed:
			return written, c.opError("write", net.ErrClosed)
		case c.writers.expired():
			return written, c.opError("write", os.ErrDeadlineExceeded)
		case c.writeErr != nil:
			return written, c.writeErr
		case size == 0:
			c.writers.Wait()
		default:
			c.peer.unread.Write(p[written : written+size])
			c.link.send(size, func() { c.peer.receive(size) })
			written += size
		}
	}
	return written, nil
}

// receive takes a packet. As with TCP, only bytes for a closed end make its peer's later writes fail.
func (c *conn) receive(size int) {
	c.arrived += size
	c.readers.Broadcast()
	if c.closed {
		c.link.send(0, c.peer.endWrites)
	}
}

// CloseWrite ends one direction, like that of net.TCPConn.
func (c *conn) CloseWrite() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.endWrites()
	c.link.send(0, c.peer.endReads)
	return nil
}

// Close implements net.Conn. What was written before still arrives.
func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	c.close()
	return nil
}

func (c *conn) close() {
	c.closed = true
	delete(c.network.conns, c)
	c.readers.setDeadline(time.Now())
	c.writers.setDeadline(time.Now())
	c.link.send(0, c.peer.endReads)
	if c.arrived > 0 {
		c.link.send(0, c.peer.endWrites)
	}
}

func (c *conn) endReads() {
	if c.readErr == nil {
		c.readErr = io.EOF
	}
	c.readers.Broadcast()
}

func (c *conn) endWrites() {
	c.writeErr = c.opError("write", syscall.EPIPE)
	c.writers.Broadcast()
}

func (c *conn) reset() {
	c.readErr = c.opError("read", syscall.ECONNRESET)
	c.endReads()
	c.endWrites()
}

func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.address, Addr: c.peer.address, Err: err}
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.address }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.peer.address }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error { return c.setDeadline(t, &c.readers, &c.writers) }

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { return c.setDeadline(t, &c.readers) }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(t, &c.writers) }

func (c *conn) setDeadline(deadline time.Time, directions ...*waiters) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.closed {
		return c.opError("set", net.ErrClosed)
	}
	for _, w := range directions {
		w.setDeadline(deadline)
	}
	return nil
}

// waiters are the goroutines that wait to read from a connection, or those that wait to write. Their deadline wakes them too.
type waiters struct {
	sync.Cond
	deadline time.Time
	timer    *time.Timer
}

func (w *waiters) expired() bool { return !w.deadline.IsZero() && !w.deadline.After(time.Now()) }

func (w *waiters) setDeadline(deadline time.Time) {
	w.deadline = deadline
	if w.timer != nil {
		w.timer.Stop()
	}
	switch {
	case w.expired():
		w.Broadcast()
	case !deadline.IsZero():
		w.timer = time.AfterFunc(time.Until(deadline), func() {
			w.L.Lock()
			defer w.L.Unlock()
			w.Broadcast()
		})
	}
}
