package connection

import (
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// isSending reports whether the kernel has unacknowledged bytes or handshakes at an address. Bytes outlast the close of their connection.
func isSending(address netip.Addr, port int) bool {
	const goneAfter = 5 // A client that has missed so many retransmissions is not waited for.
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, _ := netlink.SocketDiagTCP(family) // If the kernel does not tell, the wait for silence has to do.
		for _, socket := range sockets {
			waits := socket.WQueue > 0 && socket.State != netlink.TCP_LISTEN || socket.State == netlink.TCP_SYN_RECV
			if waits && socket.Retrans < goneAfter && int(socket.ID.SourcePort) == port && socket.ID.Source.Equal(address.AsSlice()) {
				return true
			}
		}
	}
	return false
}
