package flow

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// promptBytes is how much a connection may send without a turn after it has received something. So handshakes, headers and small
// answers never wait behind transfers.
const promptBytes = 8 << 10

// Conn is a connection whose large writes take turns with the others of its lane. It belongs below TLS.
type Conn struct {
	net.Conn
	// Source is what Read reads: the connection, or a reader that has taken it over.
	Source io.Reader
	// state reads the socket.
	state func() (socketState, bool)
	// lane is nil for a connection that is not paced.
	lane *lane
	// turn receives true when a waiting write has got credit, and false if the connection was closed.
	turn chan bool
	// lastTurn is when it last had one. The lane's lock guards it.
	lastTurn time.Time
	// party is whose share its turns count for, and rank its place among those of the party that wait. The lane's lock guards both.
	party string
	rank  int
	// waits counts how often the lane has left a write waiting.
	waits atomic.Uint64
	// heard is set if bytes have arrived since the last write.
	heard atomic.Bool
	// unbraked counts the bytes that were read since the last look at the link's delay.
	unbraked atomic.Int64
	// credit is how many bytes have had their turn, but are not in the socket yet.
	credit atomic.Int64
	// writing is held during a write, including its wait for a turn.
	writing sync.Mutex
	// knowsRoom is set once the kernel has reported room at the receiver, which old ones never do. writing guards it.
	knowsRoom bool

	deadlineMu sync.Mutex // guards deadline
	deadline   time.Time
}

// NewConn returns a connection that is paced once it has joined a lane of a Pacer.
func NewConn(conn net.Conn) *Conn {
	socket := socketOf(conn)
	return &Conn{Conn: conn, Source: conn, turn: make(chan bool, 1), state: func() (socketState, bool) { return readSocket(socket) }}
}

// NetConn returns the connection below.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// SendFor has the following writes count for a party. In a full lane, parties take turns, however many connections each has.
func (c *Conn) SendFor(party string) {
	if c.lane != nil {
		c.lane.mu.Lock()
		defer c.lane.mu.Unlock()
		c.party = party
	}
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Source.Read(p)
	if n > 0 && c.lane != nil {
		c.heard.Store(true)
		c.lane.pacer.noteRead(c, n)
	}
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	return c.send(len(p), func(offset, bytes int) (int, error) { return c.Conn.Write(p[offset : offset+bytes]) })
}

// ReadFrom implements io.ReaderFrom, so that the kernel can send a part of a file.
func (c *Conn) ReadFrom(r io.Reader) (int64, error) {
	file, ok := r.(*io.LimitedReader)
	if !ok {
		return io.Copy(struct{ io.Writer }{c}, r)
	}
	sent, err := c.send(int(file.N), func(_, bytes int) (int, error) {
		part := &io.LimitedReader{R: file.R, N: int64(bytes)}
		n, err := io.Copy(c.Conn, part)
		file.N -= int64(bytes) - part.N
		return int(n), err
	})
	return int64(sent), err
}

// send calls write for one part of size bytes after the other, until one comes out short.
func (c *Conn) send(size int, write func(offset, bytes int) (int, error)) (sent int, err error) {
	if c.lane == nil {
		return write(0, size)
	}
	if c.lane.pacer.Off {
		sent, err = write(0, size)
		c.lane.pacer.noteSent(c, sent)
		return sent, err
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.heard.Swap(false) {
		c.credit.Store(max(c.credit.Load(), promptBytes))
	}
	for sent < size {
		wanted := min(size-sent, c.awaitRoom())
		if missing := wanted - int(c.credit.Load()); missing > 0 {
			c.lane.tryTurn(c, missing)
		}
		if c.credit.Load() == 0 && !c.awaitTurn() {
			return sent, net.ErrClosed
		}
		bytes := min(int(c.credit.Load()), wanted)
		n, err := write(sent, bytes)
		c.credit.Add(-int64(n))
		c.lane.pacer.noteSent(c, n)
		sent += n
		if err != nil || n < bytes {
			return sent, err
		}
	}
	return sent, nil
}

// awaitTurn returns false if the connection was closed. The wait is this node's doing, so it does not count against the write deadline.
func (c *Conn) awaitTurn() bool {
	began := time.Now()
	c.lane.enqueue(c)
	open := <-c.turn
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	if c.deadline.After(began) {
		c.deadline = c.deadline.Add(time.Since(began))
		_ = c.Conn.SetWriteDeadline(c.deadline) // The write reports a closed connection.
	}
	return open
}

// forfeitCredit drops what is left of a turn, unless a write is under way.
func (c *Conn) forfeitCredit() {
	if c.writing.TryLock() {
		c.credit.Store(0)
		c.writing.Unlock()
	}
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(deadline time.Time) error {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()
	c.deadline = deadline
	return c.Conn.SetWriteDeadline(deadline)
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(deadline time.Time) error {
	return errors.Join(c.SetReadDeadline(deadline), c.SetWriteDeadline(deadline))
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	err := c.Conn.Close()
	if c.lane != nil {
		c.lane.dismiss(c)
	}
	return err
}
