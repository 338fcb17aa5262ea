package link

import (
	"net"
	"sync"

	"github.com/atollregistry/atoll/blobstore/buffer"
)

// corkBytes is how much a CorkedConn holds back at most.
const corkBytes = 128 << 10

// CorkedConn is the connection below a link's TLS. TLS writes each record of 16 KiB separately. While a message with
// much bulk is sent, a CorkedConn combines several records into one write, so that the kernel sends fewer packets and
// wakes the other end less often. For the same reason it reads several records at once.
type CorkedConn struct {
	net.Conn
	// in is read by TLS alone, under its lock.
	in *buffer.ReadAhead

	mu sync.Mutex // needed because TLS also writes while it reads, if the other end asks for new keys
	// held has the bytes that were not written yet. It is nil unless corked.
	held *[]byte
}

// NewCorkedConn returns a connection that is not corked.
func NewCorkedConn(conn net.Conn) *CorkedConn {
	return &CorkedConn{Conn: conn, in: buffer.NewReadAhead(conn)}
}

// Read implements net.Conn.
func (c *CorkedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

// Close implements net.Conn.
func (c *CorkedConn) Close() error {
	defer c.in.Release()
	return c.Conn.Close()
}

var corkMemory = sync.Pool{New: func() any {
	memory := make([]byte, 0, corkBytes)
	return &memory
}}

// Write implements net.Conn.
func (c *CorkedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held == nil {
		return c.Conn.Write(p)
	}
	if len(*c.held)+len(p) > corkBytes {
		if err := c.flush(); err != nil {
			return 0, err
		}
		if len(p) > corkBytes {
			return c.Conn.Write(p)
		}
	}
	*c.held = append(*c.held, p...)
	return len(p), nil
}

// flush writes the held bytes. c.mu is held.
func (c *CorkedConn) flush() error {
	_, err := c.Conn.Write(*c.held)
	*c.held = (*c.held)[:0]
	return err
}

// cork holds back what is written from now on.
func (c *CorkedConn) cork() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = corkMemory.Get().(*[]byte)
}

// uncork writes what was held back.
func (c *CorkedConn) uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.flush()
	corkMemory.Put(c.held)
	c.held = nil
	return err
}
