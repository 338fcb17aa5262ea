package dial

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// BoundSilence makes the kernel end a TCP connection once data or keep-alive probes have stayed unacknowledged for limit
// (tcp(7), TCP_USER_TIMEOUT). If that can't be set, the kernel's own limit applies, which is a quarter of an hour.
func BoundSilence(conn net.Conn, limit time.Duration) {
	onSocket(conn, func(socket int) {
		_ = unix.SetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}

// Unacknowledged returns how many of the bytes that were written to a TCP connection its peer has not acknowledged.
// ok is false once the connection is closed.
func Unacknowledged(conn net.Conn) (count int, ok bool) {
	var err error
	isOpen := onSocket(conn, func(socket int) { count, err = unix.IoctlGetInt(socket, unix.SIOCOUTQ) })
	return count, isOpen && err == nil
}

// onSocket does nothing for a connection in memory.
func onSocket(conn net.Conn, use func(socket int)) (isOpen bool) {
	tcp, isTCP := conn.(*net.TCPConn)
	if !isTCP {
		return true
	}
	raw, err := tcp.SyscallConn()
	return err == nil && raw.Control(func(socket uintptr) { use(int(socket)) }) == nil
}
