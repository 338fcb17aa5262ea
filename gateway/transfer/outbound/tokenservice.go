package outbound

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/dial"
)

// reach says from where an address can be reached. A registry must not send this node to a place that it can't reach itself.
type reach int

const (
	everywhere reach = iota
	privateNetwork
	thisMachine
)

// sharedAddresses are those behind a carrier's NAT, which some clouds and VPNs use as private ones.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

func reachOf(address netip.Addr) reach {
	switch address = address.Unmap(); {
	case address.IsLoopback():
		return thisMachine
	case address.IsPrivate(), sharedAddresses.Contains(address):
		return privateNetwork
	}
	return everywhere
}

// checkTokenService refuses a token service that would get the password without the registry's TLS, or that is more private than
// the registry.
func checkTokenService(ctx context.Context, network dial.Network, service, registry *url.URL) error {
	if service.Scheme != "https" && (service.Scheme != "http" || registry.Scheme == "https") {
		return fmt.Errorf("the registry's token service %s://%s has no TLS, so %w: check the registry's external URL", service.Scheme, service.Host, ErrForbidden)
	}
	if strings.EqualFold(service.Hostname(), registry.Hostname()) {
		return nil
	}
	// A host may have no addresses here, as where only a proxy knows them. Connecting reports other errors.
	ofService, _ := network.LookUp(ctx, service.Hostname())
	ofRegistry, _ := network.LookUp(ctx, registry.Hostname())
	return checkReach(service.Hostname(), ofService, ofRegistry)
}

func checkReach(name string, service, registry []netip.Addr) error {
	widest := thisMachine
	if len(registry) == 0 {
		widest = everywhere
	}
	for _, address := range registry {
		widest = min(widest, reachOf(address))
	}
	for _, address := range service {
		if err := (Guard{}).check(netip.AddrPortFrom(address, 0)); err != nil {
			return fmt.Errorf("the registry's token service %s: %w", name, err)
		}
		if reachOf(address) > widest {
			return fmt.Errorf("the registry's token service %s is at %s, which is more private than the registry, so %w: check the registry's external URL",
				name, address.Unmap(), ErrForbidden)
		}
	}
	return nil
}
