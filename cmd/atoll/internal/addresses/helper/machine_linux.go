package helper

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/proto"
)

// machine is the state of the interfaces at one moment, as far as it concerns the allowed subnets.
type machine struct {
	allowed []netip.Prefix
	subnets []subnet
	// own are the addresses that the machine has from elsewhere.
	own []netip.Addr
	// held has the index of the interface for each floating address.
	held map[netip.Addr]int
	// hardware has the hardware addresses of all interfaces.
	hardware []string
}

// subnet is one of a working interface.
type subnet struct {
	prefix netip.Prefix
	link   *net.Interface
}

// place is an address that the helper may touch, with its interface.
type place struct {
	address netip.Addr
	link    *net.Interface
}

func checkPrivileges() error {
	const needed = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("read this process's capabilities: %w", err)
	}
	if sets[0].Effective&needed != needed {
		return errors.New("the helper needs CAP_NET_ADMIN and CAP_NET_RAW: start the unit atoll-address, or run it as root")
	}
	return nil
}

func readMachine(allowed []netip.Prefix) (*machine, error) {
	links, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	entries, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, err
	}
	return newMachine(allowed, links, entries), nil
}

func newMachine(allowed []netip.Prefix, links []net.Interface, entries []netlink.Addr) *machine {
	const usable = net.FlagUp | net.FlagRunning | net.FlagBroadcast
	m := &machine{allowed: allowed, held: map[netip.Addr]int{}}
	working := map[int]*net.Interface{}
	for _, link := range links {
		m.hardware = append(m.hardware, link.HardwareAddr.String())
		if link.Flags&usable == usable {
			working[link.Index] = &link
		}
	}
	for _, entry := range entries {
		prefix, err := netip.ParsePrefix(entry.IPNet.String())
		if err != nil || !slices.ContainsFunc(allowed, prefix.Overlaps) {
			continue
		}
		// The helper knows its addresses by their form, so that it needs no memory across restarts.
		if prefix.IsSingleIP() && entry.Flags&marks == marks && entry.PreferedLft == 0 && uint32(entry.ValidLft) <= uint32(lifetime.Seconds()) {
			m.held[prefix.Addr()] = entry.LinkIndex
			continue
		}
		m.own = append(m.own, prefix.Addr())
		if link := working[entry.LinkIndex]; link != nil {
			m.subnets = append(m.subnets, subnet{prefix.Masked(), link})
		}
	}
	return m
}

func (m *machine) describe() *proto.AddressMachine {
	report := &proto.AddressMachine{}
	for _, prefix := range m.allowed {
		report.Allowed = append(report.Allowed, prefix.String())
	}
	for _, s := range m.subnets {
		report.Subnets = append(report.Subnets, s.prefix.String())
	}
	for _, address := range m.own {
		report.Own = append(report.Own, address.String())
	}
	for address := range m.held {
		report.Held = append(report.Held, address.String())
	}
	return report
}

// place checks an address that the node has named. Every order passes through here.
func (m *machine) place(text string) (place, error) {
	address, err := netip.ParseAddr(text)
	if err != nil || !slices.ContainsFunc(m.allowed, func(p netip.Prefix) bool { return p.Contains(address) }) {
		return place{}, errors.New("its helper does not allow the address")
	}
	if slices.Contains(m.own, address) {
		return place{}, errors.New("the address is one of its own")
	}
	for _, s := range m.subnets {
		if !s.prefix.Contains(address) {
			continue
		}
		if address == s.prefix.Addr() || address.Is4() && !s.prefix.Contains(address.Next()) {
			return place{}, fmt.Errorf("the address stands for the whole subnet %s: choose another", s.prefix)
		}
		return place{address, s.link}, nil
	}
	return place{}, errors.New("no subnet of its working interfaces contains the address")
}

// marks are the flags that every floating address has.
const marks = unix.IFA_F_NOPREFIXROUTE

// entryOf returns an address without a subnet and without a preferred lifetime, which the kernel does not choose as a source.
func entryOf(address netip.Addr, index int) *netlink.Addr {
	entry := &netlink.Addr{IPNet: netlink.NewIPNet(address.AsSlice()), LinkIndex: index, Flags: marks, ValidLft: int(lifetime.Seconds())}
	if address.Is6() {
		entry.Flags |= unix.IFA_F_NODAD // Duplicate detection would disable it while the former holder still has it.
	}
	return entry
}

// put adds the address, or renews one that is held.
func (p place) put(held bool) error {
	if held {
		return netlink.AddrReplace(nil, entryOf(p.address, p.link.Index))
	}
	return netlink.AddrAdd(nil, entryOf(p.address, p.link.Index))
}

func remove(address netip.Addr, index int) error {
	if err := netlink.AddrDel(nil, entryOf(address, index)); !errors.Is(err, unix.EADDRNOTAVAIL) {
		return err
	}
	return nil // It has just expired.
}
