package helper

import (
	"net"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestTouchesOnlyWhatIsAllowedAndItsOwn(t *testing.T) {
	links := []net.Interface{{Index: 1, Flags: net.FlagUp | net.FlagRunning | net.FlagBroadcast}, {Index: 2, Flags: net.FlagUp | net.FlagBroadcast}}
	ours := netip.MustParseAddr("10.0.0.11")
	entries := []netlink.Addr{*entryOf(ours, 1), *entryOf(netip.MustParseAddr("10.9.0.11"), 1)}
	for text, index := range map[string]int{"10.0.0.1/24": 1, "10.0.0.7/32": 1, "10.9.0.1/24": 1, "10.0.2.1/24": 2} {
		network, _ := netlink.ParseIPNet(text)
		entries = append(entries, netlink.Addr{IPNet: network, LinkIndex: index, Flags: marks, ValidLft: 3600})
	}
	m := newMachine([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/16")}, links, entries)
	if len(m.held) != 1 || m.held[ours] != 1 {
		t.Errorf("it takes %v for its own", m.held)
	}
	for address, want := range map[string]bool{
		"10.0.0.11": true, "10.0.0.12": true,
		"10.0.0.1": false, "10.0.0.7": false, "10.9.0.11": false, "10.0.2.11": false, "10.0.0.0": false, "10.0.0.255": false, "::ffff:10.0.0.1": false, "": false,
	} {
		if _, err := m.place(address); (err == nil) != want {
			t.Errorf("%q: %v, want usable: %t", address, err, want)
		}
	}
}

func TestMayHold(t *testing.T) {
	for name, c := range map[string]struct {
		claim                 claim
		held, confirmed, want bool
	}{
		"a quorum beats a rival":        {claim: claim{rival: "a", contested: 9}, confirmed: true, want: true},
		"it stays without a quorum":     {held: true, want: true},
		"a starting node probes first":  {},
		"and then takes it":             {claim: claim{free: 2}, want: true},
		"the higher one yields at once": {claim: claim{rival: "a", contested: 1}, held: true},
		"the lower one waits":           {claim: claim{rival: "c", contested: 1}, held: true, want: true},
		"and then yields":               {claim: claim{rival: "c", contested: stubbornProbes}, held: true},
	} {
		if got := c.claim.mayHold(c.held, c.confirmed, "b"); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
