package consensus

import (
	"net"
	"time"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// storedBytesPerTimeout is how much of a call a node must store within each Config.NetworkTimeout. No bytes move while it
// restores a snapshot.
const storedBytesPerTimeout = 4 << 20

// watchedConn carries calls with entries or a snapshot, one at a time. A call fails when its bytes stand still, and never because it
// is large or the link is slow.
type watchedConn struct {
	net.Conn
	meter        *flow.Meter
	stallTimeout time.Duration
	// unanswered counts the bytes that were written since the last read.
	unanswered int
}

// Write implements net.Conn. Only large calls wait here. They are costly to repeat, so they get as much time as the receiver of a
// snapshot allows.
func (c *watchedConn) Write(p []byte) (int, error) {
	c.meter.Arm(stallTimeouts * c.stallTimeout)
	defer c.meter.Disarm()
	c.unanswered += len(p)
	return c.meter.Write(p)
}

// Read implements net.Conn.
func (c *watchedConn) Read(p []byte) (int, error) {
	c.meter.Arm(c.stallTimeout * time.Duration(1+c.unanswered/storedBytesPerTimeout))
	defer c.meter.Disarm()
	c.unanswered = 0
	return c.meter.Read(p)
}
