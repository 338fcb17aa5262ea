package netlab

import (
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// hardwareAddress returns the MAC address of a host. It is locally administered, and ends in the host's IP address.
func hardwareAddress(host netip.Addr) net.HardwareAddr {
	return append([]byte{0x02, 0}, host.AsSlice()...)
}

// setHardwareAddress gives the interface in the calling thread's namespace the MAC address of a host.
func setHardwareAddress(host netip.Addr) error {
	link, err := netlink.LinkByName(deviceName)
	if err != nil {
		return err
	}
	return netlink.LinkSetHardwareAddr(link, hardwareAddress(host))
}

// addNeighbour lets the calling thread's namespace reach a host without ARP, which would need both directions of their link.
func addNeighbour(host netip.Addr) error {
	link, err := netlink.LinkByName(deviceName)
	if err != nil {
		return err
	}
	return netlink.NeighSet(&netlink.Neigh{LinkIndex: link.Attrs().Index, State: netlink.NUD_PERMANENT, IP: host.AsSlice(), HardwareAddr: hardwareAddress(host)})
}
