package link

import (
	"net"

	"github.com/atollregistry/atoll/blobstore/buffer"
)

// CorkedConn is the connection below a link's TLS. TLS writes each record of 16 KiB separately. While a message with
// much bulk is sent, a CorkedConn combines several records into one write, so that the kernel sends fewer packets and
// wakes the other end less often. For the same reason it reads several records at once.
type CorkedConn struct {
	net.Conn
	// in is read by TLS alone, under its lock.
	in  *buffer.ReadAhead
	out *buffer.Cork
}

// NewCorkedConn returns a connection that is not corked.
func NewCorkedConn(conn net.Conn) *CorkedConn {
	return &CorkedConn{Conn: conn, in: buffer.NewReadAhead(conn), out: buffer.NewCork(conn)}
}

// NetConn returns the connection below.
func (c *CorkedConn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *CorkedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

// Write implements net.Conn.
func (c *CorkedConn) Write(p []byte) (int, error) { return c.out.Write(p) }

// Close implements net.Conn.
func (c *CorkedConn) Close() error {
	defer c.in.Release()
	return c.Conn.Close()
}
