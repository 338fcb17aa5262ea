package outbound

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// fixedNames is a resolver.
type fixedNames map[string]string

func (n fixedNames) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	address, err := netip.ParseAddr(n[host])
	return []netip.Addr{address}, err
}

func TestGuardHoldsOnAnotherNetwork(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		host := nettest.Of(t).Host("node")
		for _, address := range []string{"192.0.2.1:5000", "192.0.2.2:5000"} {
			if _, err := host.Listen(address); err != nil {
				t.Fatal(err)
			}
		}
		names := fixedNames{"n1.example.test": "192.0.2.1", "alias.example.test": "192.0.2.1", "other.example.test": "192.0.2.2"}
		guard := Guard{Network: dial.Network{Sockets: host, Resolver: names}, Cluster: func() []string { return []string{"n1.example.test:5000"} }}
		connect := guard.Dialer(time.Second)
		if _, err := connect(t.Context(), "tcp", "other.example.test:5000"); err != nil {
			t.Errorf("another registry: %v", err)
		}
		if _, err := connect(t.Context(), "tcp", "alias.example.test:5000"); !errors.Is(err, ErrForbidden) {
			t.Errorf("a node of the cluster under another name: %v, want a refusal", err)
		}
	})
}
