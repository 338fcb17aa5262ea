package labtest

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// tap is a further machine on the nodes' switch, which counts probes and announcements.
type tap struct {
	arp *arp.Client
	ndp *ndp.Conn

	mu sync.Mutex
	// counts has keys like "probe 10.0.0.11", and last is the time of the latest packet.
	counts map[string]int
	last   time.Time
}

func (l *lab) newTap() *tap {
	l.sh(`ip link add tap type veth peer name tap netns router; ip -n router link set tap master switch up
		ip link set tap addrgenmode none; ip link set tap up; ip address add 192.0.2.1/32 dev tap; ip address add fe80::99/64 dev tap nodad`)
	link, err := net.InterfaceByName("tap")
	l.must(err)
	t := &tap{counts: map[string]int{}, last: time.Now()}
	t.arp, err = arp.Dial(link)
	l.must(err)
	t.ndp, _, err = ndp.Listen(link, ndp.LinkLocal)
	l.must(err)
	for _, address := range floating[3:] {
		group, err := ndp.SolicitedNodeMulticast(netip.MustParseAddr(address))
		l.must(err)
		l.must(t.ndp.JoinGroup(group))
	}
	go t.countARP() // Both end with the lab's process.
	go t.countNDP()
	return t
}

func (t *tap) countARP() {
	for {
		switch message, _, err := t.arp.Read(); {
		case err != nil:
			return
		case message.SenderIP.IsUnspecified():
			t.count("probe", message.TargetIP)
		case message.SenderIP == message.TargetIP:
			t.count("announcement", message.TargetIP)
		}
	}
}

func (t *tap) countNDP() {
	for {
		message, _, _, err := t.ndp.ReadFrom()
		if err != nil {
			return
		}
		switch message := message.(type) {
		case *ndp.NeighborSolicitation:
			t.count("probe", message.TargetAddress)
		case *ndp.NeighborAdvertisement:
			t.count("announcement", message.TargetAddress)
		}
	}
}

func (t *tap) count(kind string, address netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(floating, address.String()) {
		t.counts[kind+" "+address.String()]++
		t.last = time.Now()
	}
}

// awaitSilence returns the counts since its last call, once no packet has come for longer than a holder in doubt would wait.
func (t *tap) awaitSilence(l *lab) (counts map[string]int) {
	l.Helper()
	waittest.For(l, time.Minute, "15 s without a probe or an announcement", func() bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		if time.Since(t.last) < 15*time.Second {
			return false
		}
		counts, t.counts = t.counts, map[string]int{}
		return true
	})
	l.Log(counts)
	return counts
}

// claim announces that the tap has an address.
func (t *tap) claim(address netip.Addr) error {
	own := t.arp.HardwareAddr()
	if address.Is6() {
		options := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: own}}
		return t.ndp.WriteTo(&ndp.NeighborAdvertisement{Override: true, TargetAddress: address, Options: options}, nil, netip.IPv6LinkLocalAllNodes())
	}
	announcement, err := arp.NewPacket(arp.OperationRequest, own, address, make(net.HardwareAddr, 6), address)
	if err != nil {
		return err
	}
	return t.arp.WriteTo(announcement, net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
}

func TestHoldersAreSilentUntilChallenged(t *testing.T) {
	inLab(t, func(l *lab) {
		tap := l.newTap()
		l.spread()
		counts := tap.awaitSilence(l)
		for _, address := range floating {
			if counts["probe "+address] < 3 || counts["announcement "+address] < 2 {
				l.Errorf("%s was taken without three probes and two announcements", address)
			}
		}

		ctx, cancel := context.WithTimeout(l.Context(), 5*time.Second)
		defer cancel()
		for range loop.Ticks(ctx, 100*time.Millisecond) {
			for _, address := range floating {
				l.must(tap.claim(netip.MustParseAddr(address)))
			}
		}
		counts = tap.awaitSilence(l)
		for _, address := range floating {
			if sent := counts["announcement "+address]; sent < 3 || sent > 4 {
				l.Errorf("%s was announced %d times, want one or two defences, and two announcements when the rival has gone", address, sent)
			}
		}
		l.awaitAnswers()
	})
}

// The router stays with the node that is cut off, so it misses the new holders' announcements.
func TestRouterLearnsOfAMissedMove(t *testing.T) {
	inLab(t, func(l *lab) {
		l.sh("for cache in arp_cache ndisc_cache; do ip -n router ntable change name $cache dev switch base_reachable 3600000; done")
		moved := l.held("n1")
		l.sh("ip -n router link add island up type bridge mcast_snooping 0; for n in n2 n3; do ip -n router link set $n master island; done")
		waittest.For(l, time.Minute, "new holders", func() bool { return len(l.held("n2"))+len(l.held("n3")) == len(floating) })
		tap := l.newTap()
		l.sh("ip -n router link set tap master island")
		tap.awaitSilence(l)
		for _, address := range moved {
			l.sh("ip -n router neighbour show " + address + " | grep $(ip -n n1 -brief link show eth0 | awk '{print $3}')")
		}
		l.sh("for n in n2 n3; do ip -n router link set $n master switch; done")
		l.awaitOneHolder()
		l.Log(l.awaitAnswers())
	})
}

func TestNewHardwareAddressIsAnnounced(t *testing.T) {
	inLab(t, func(l *lab) {
		l.sh("for cache in arp_cache ndisc_cache; do ip -n router ntable change name $cache dev switch base_reachable 3600000; done")
		l.newTap().awaitSilence(l)
		held := l.held("n1")
		l.sh("ip -n n1 link set eth0 address 02:00:00:00:09:09; ip -n n2 neighbour flush all; ip -n n3 neighbour flush all")
		for _, address := range held {
			l.until("ip -n router neighbour show " + address + " | grep 02:00:00:00:09:09")
		}
	})
}
