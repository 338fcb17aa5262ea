package check

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
)

// resolve returns the addresses to try. The zero address stands for the way through a proxy.
func (c *check) resolve(ctx context.Context) (addresses []netip.Addr, detail string, err error) {
	if len(c.addresses) > 0 {
		return c.addresses, "", diagnosis.NotChecked("--address takes its place")
	}
	if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: c.registry}); proxy != nil { // The first request reports an error.
		return []netip.Addr{{}}, "", diagnosis.NotChecked("the proxy " + proxy.Host + " chooses the address: add the name to NO_PROXY to try each one")
	}
	if address, err := netip.ParseAddr(c.registry.Hostname()); err == nil {
		return []netip.Addr{address}, "", diagnosis.NotChecked("the registry is named by its address")
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, err := c.lookUp(ctx, "ip", c.registry.Hostname())
	slices.SortFunc(found, netip.Addr.Compare)
	var texts []string
	for _, address := range slices.Compact(found) {
		addresses = append(addresses, address.Unmap())
		texts = append(texts, address.Unmap().String())
	}
	return addresses, fmt.Sprintf("%s leads to %s", c.registry.Hostname(), strings.Join(texts, ", ")), err
}

// isOfUnusedFamily reports whether this machine has routes only to a name's addresses of the other IP version, which clients then use.
func isOfUnusedFamily(address netip.Addr, all []netip.Addr, hasRoute func(netip.Addr) bool) bool {
	sameFamily := func(other netip.Addr) bool { return other.Is4() == address.Is4() && hasRoute(other) }
	return !slices.ContainsFunc(all, sameFamily) && slices.ContainsFunc(all, hasRoute)
}

// hasRoute connects a UDP socket, which sends nothing.
func hasRoute(address netip.Addr) bool {
	conn, err := net.Dial("udp", netip.AddrPortFrom(address, 443).String())
	if err == nil {
		conn.Close()
	}
	return err == nil
}
