package flow

import (
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
)

// errStalled is the error of reads and writes on a connection that a Meter has closed.
var errStalled = fmt.Errorf("no byte has moved for too long: %w", os.ErrDeadlineExceeded)

// countedBytes is how much is written at once to a connection whose kernel does not count for it.
const countedBytes = 32 << 10

// Meter reads and writes a connection, and knows whether its bytes move. While its Watchdog is armed, it closes the connection if
// they don't.
//
// It asks the kernel where it can. A write returns when the bytes are in the socket's buffer, which on a slow link takes many
// seconds to drain.
type Meter struct {
	*Watchdog
	conn net.Conn
	// socket and paced are below conn; each may be nil.
	socket  syscall.RawConn
	paced   *Conn
	counted atomic.Uint64
	stalled atomic.Bool
}

// NewMeter returns a meter for a connection. It looks through wrappers that have a method NetConn, as TLS has.
func NewMeter(conn net.Conn) *Meter {
	m := &Meter{conn: conn}
	for {
		if paced, ok := conn.(*Conn); ok {
			m.paced = paced
		}
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		conn = wrapper.NetConn()
	}
	m.socket = socketOf(conn)
	m.Watchdog = NewWatchdog(m.Moved, func() {
		m.stalled.Store(true)
		_ = conn.Close() // This is below TLS, which would try to say goodbye.
	})
	return m
}

// Moved returns about how many bytes have arrived at either end. It also creeps up while a write waits for its turn, which is not
// the fault of the other end.
func (m *Meter) Moved() uint64 {
	state, ok := readSocket(m.socket)
	if !ok {
		return m.counted.Load()
	}
	if m.paced == nil {
		return state.moved
	}
	return state.moved + m.paced.waits.Load()
}

// Losses reports whether packets that were sent have gone unacknowledged several times, and whether packets have arrived behind a gap.
func (m *Meter) Losses() (outbound, inbound bool) {
	state, _ := readSocket(m.socket)
	return state.timeouts > 1, state.gaps
}

// Read implements io.Reader.
func (m *Meter) Read(p []byte) (int, error) { return m.count(m.conn.Read(p)) }

// Write implements io.Writer.
func (m *Meter) Write(p []byte) (written int, err error) {
	if m.socket != nil {
		return m.count(m.conn.Write(p))
	}
	for part := range slices.Chunk(p, countedBytes) {
		n, err := m.count(m.conn.Write(part))
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (m *Meter) count(n int, err error) (int, error) {
	m.counted.Add(uint64(n))
	if err != nil && m.stalled.Load() {
		return n, errStalled
	}
	return n, err
}
