package connection

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// The two ends of a socket filter.
var (
	dropPacket = unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 0}
	keepPacket = unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 1<<32 - 1}
)

// ignoreNew makes the kernel drop packets that start a connection. Clients retry after a second by themselves, and are
// refused if the listener is closed by then.
func (l *boundListener) ignoreNew() error { return l.filterNew(dropPacket) }

// ignoreNewTo is ignoreNew for these local addresses alone. It replaces the filter before it.
func (l *boundListener) ignoreNewTo(addresses []netip.Addr) error {
	var filter []unix.SockFilter
	for _, address := range addresses {
		filter = append(filter, dropIfTo(address)...)
	}
	return l.filterNew(append(filter, keepPacket)...)
}

// dropIfTo returns a part of a filter that drops packets to an address, and passes others on to the next part.
func dropIfTo(address netip.Addr) []unix.SockFilter {
	const ipHeader = 1<<32 - 0x100000 // This is the kernel's SKF_NET_OFF.
	version, destination := uint32(4), uint32(ipHeader+16)
	if address.Is6() {
		version, destination = 6, ipHeader+24
	}
	remaining := uint8(2*address.BitLen()/32 + 1)
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: ipHeader},
		{Code: unix.BPF_ALU | unix.BPF_RSH | unix.BPF_K, K: 4},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: version, Jf: remaining},
	}
	for word := range slices.Chunk(address.AsSlice(), 4) {
		remaining -= 2
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: destination},
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: binary.BigEndian.Uint32(word), Jf: remaining})
		destination += 4
	}
	return append(filter, dropPacket)
}

// filterNew passes the packets that start a connection through a filter.
func (l *boundListener) filterNew(verdict ...unix.SockFilter) error {
	const (
		flags = 13   // offset of the flags in the TCP header, with which the filter's packets begin
		syn   = 0x02 // of the packets to a listener, only the first of a connection has it
	)
	filter := append([]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flags},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: syn, Jt: 1},
		keepPacket,
	}, verdict...)
	tcp, ok := l.Listener.(*net.TCPListener)
	if !ok {
		return unix.ENOTSUP
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	var setErr error
	if err := raw.Control(func(fd uintptr) {
		setErr = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})
	}); err != nil {
		return err
	}
	return setErr
}

// isSending reports whether the kernel has unacknowledged bytes from an address. They outlast the close of their connection.
func isSending(address netip.Addr) bool {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, _ := netlink.SocketDiagTCP(family) // If the kernel does not tell, the wait for silence has to do.
		for _, socket := range sockets {
			if socket.State != netlink.TCP_LISTEN && socket.WQueue > 0 && socket.ID.Source.Equal(address.AsSlice()) {
				return true
			}
		}
	}
	return false
}
