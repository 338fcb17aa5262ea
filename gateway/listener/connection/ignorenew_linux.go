package connection

import (
	"net"

	"golang.org/x/sys/unix"
)

// ignoreNew makes the kernel drop packets that start a connection. Clients retry after a second by themselves, and are
// refused if the listener is closed by then.
func (l *boundListener) ignoreNew() error {
	const (
		flags = 13   // offset of the flags in the TCP header, with which the filter's packets begin
		syn   = 0x02 // of the packets to a listener, only the first of a connection has it
		whole = 1<<32 - 1
	)
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flags},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: syn, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: whole},
	}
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
