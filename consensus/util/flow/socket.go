package flow

import (
	"net"
	"syscall"
	"time"
)

// socketState is what the kernel knows of a TCP connection.
type socketState struct {
	// moved counts the bytes that have arrived at either end, and acknowledged those at the other one.
	moved, acknowledged uint64
	// unacknowledged is how many written bytes have not arrived yet, and room how many the other end would take.
	unacknowledged, room int
	// segment is how much one packet carries.
	segment int
	// timeouts is how many times in a row TCP has had no answer in time.
	timeouts int
	// gaps says that packets have arrived out of order.
	gaps bool
	// roundTrip is the shortest that was seen.
	roundTrip time.Duration
}

// socketOf returns the socket of a TCP connection, or nil.
func socketOf(conn net.Conn) syscall.RawConn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	socket, _ := tcp.SyscallConn() // It is nil after an error.
	return socket
}
