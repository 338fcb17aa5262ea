package outbound

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

// This checks decisions, and connects to nothing.
func TestGuard(t *testing.T) {
	g := Guard{Own: []netip.AddrPort{netip.MustParseAddrPort("[::]:5000"), netip.MustParseAddrPort("127.0.0.1:5200")}}
	g.Cluster = func() []string { return []string{"203.0.113.2:5000", "registry.example.net:443"} }
	if err := g.CheckURL(&url.URL{Scheme: "https", Host: "Registry.example.net"}); !errors.Is(err, ErrForbidden) {
		t.Errorf("the cluster's public name: %v", err)
	}
	for address, want := range map[string]string{
		"169.254.1.1:80": "link-local", "[::ffff:169.254.1.1]:80": "link-local", "[fe80::1%eth0]:80": "link-local",
		"0.0.0.0:5200": "one machine", "[::]:80": "one machine", "224.0.0.1:80": "one machine",
		"127.0.0.9:5000": "this node", "[::1]:5000": "this node", "[::1%lo]:5000": "this node", "127.0.0.1:5200": "this node", "[::ffff:127.0.0.1]:5200": "this node",
		"203.0.113.2:5000": "this cluster", "[::ffff:203.0.113.2]:5000": "this cluster", "203.0.113.2:5001": "<nil>",
		"127.0.0.1:8080": "<nil>", "127.0.0.9:5200": "<nil>", "203.0.113.77:5000": "<nil>",
	} {
		for _, err := range []error{g.Control(t.Context(), "tcp", address, nil), g.CheckURL(&url.URL{Scheme: "http", Host: address})} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: %v, want %s", address, err, want)
			}
		}
	}
}
