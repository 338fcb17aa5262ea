package flow

import (
	"math"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// readSocket returns false if the socket is nil or closed. Kernels before 5.4 report no room, so nothing is paced there.
func readSocket(socket syscall.RawConn) (state socketState, ok bool) {
	if socket == nil {
		return socketState{}, false
	}
	_ = socket.Control(func(fd uintptr) { // After an error, ok stays false.
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil || info.State == unix.BPF_TCP_CLOSE {
			return
		}
		state = socketState{
			moved:        info.Bytes_acked + info.Bytes_received,
			room:         int(info.Snd_wnd),
			segment:      int(info.Snd_mss),
			timeouts:     int(info.Retransmits),
			acknowledged: info.Bytes_acked,
			gaps:         info.Rcv_ooopack > 0,
		}
		if info.Min_rtt != math.MaxUint32 {
			state.roundTrip = time.Duration(info.Min_rtt) * time.Microsecond
		}
		state.unacknowledged, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		ok = err == nil && state.moved > 0 // Some sandboxes leave the counters empty.
	})
	return state, ok
}
