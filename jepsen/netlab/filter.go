package netlab

import (
	"encoding/binary"
	"syscall"
)

const (
	// protocolOffset is in the header of IPv4, and portOffset is that of the destination in the header of TCP.
	protocolOffset = 9
	portOffset     = 2
)

// filters reports whether a link drops an IPv4 packet for its size or its port.
func (l Link) filters(packet []byte) bool {
	if l.MTU != 0 && len(packet) > int(l.MTU) {
		return true
	}
	if l.BlockedPort == 0 || packet[protocolOffset] != syscall.IPPROTO_TCP {
		return false
	}
	headerBytes := 4 * int(packet[0]&0x0f)
	at := headerBytes + portOffset
	return len(packet) >= at+2 && binary.BigEndian.Uint16(packet[at:]) == l.BlockedPort
}
