package netlab

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// permanentNeighbour has the flags ATF_COM and ATF_PERM of arp(7).
const permanentNeighbour = 0x02 | 0x04

// hardwareAddress returns the struct sockaddr with the MAC address of a host, which ends in its IP address.
func hardwareAddress(host netip.Addr) (address [16]byte) {
	binary.NativeEndian.PutUint16(address[:], unix.ARPHRD_ETHER)
	address[2] = 0x02 // The address is locally administered.
	copy(address[4:], host.AsSlice())
	return address
}

// setHardwareAddress gives the interface in the calling thread's namespace the MAC address of a host.
func setHardwareAddress(host netip.Addr) error {
	request := struct {
		device, address [16]byte
		_               [8]byte
	}{address: hardwareAddress(host)}
	copy(request.device[:], deviceName)
	return ioctl(unix.SIOCSIFHWADDR, unsafe.Pointer(&request))
}

// addNeighbour lets the calling thread's namespace reach a host without ARP, which would need both directions of their link.
func addNeighbour(host netip.Addr) error {
	request := struct {
		host         unix.RawSockaddrInet4
		address      [16]byte
		flags        int32
		mask, device [16]byte
	}{host: unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: host.As4()}, address: hardwareAddress(host), flags: permanentNeighbour}
	copy(request.device[:], deviceName)
	return ioctl(unix.SIOCSARP, unsafe.Pointer(&request))
}

func ioctl(number uintptr, request unsafe.Pointer) error {
	control, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(control)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(control), number, uintptr(request)); errno != 0 {
		return errno
	}
	return nil
}
