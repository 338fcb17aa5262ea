package transport

import (
	"crypto/tls"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// StallError says that a connection was established, but then moved no byte.
type StallError struct {
	// LostOutbound says that what this node sent was not acknowledged, and LostInbound that only a part of the answer has arrived.
	// Both point to the loss of large packets. If neither is set, the other process hangs.
	LostOutbound, LostInbound bool
}

// Error implements error.
func (e *StallError) Error() string {
	switch {
	case e.LostOutbound:
		return "small packets get there, but large ones are lost"
	case e.LostInbound:
		return "small packets come back, but large ones are lost"
	}
	return "the machine has accepted the connection, but the node does not answer"
}

// whileMoving runs a step. If no byte moves for as long as patience, it breaks the connection and returns a *StallError.
func whileMoving(conn *tls.Conn, patience time.Duration, step func() error) error {
	var stall atomic.Pointer[StallError]
	meter := flow.NewMeter(conn)
	watch := flow.NewWatchdog(meter.Moved, func() {
		outbound, inbound := meter.Losses()
		stall.Store(&StallError{LostOutbound: outbound, LostInbound: inbound})
		conn.NetConn().Close()
	})
	watch.Arm(patience)
	err := step()
	watch.Disarm()
	if stalled := stall.Load(); stalled != nil {
		return stalled
	}
	return err
}
