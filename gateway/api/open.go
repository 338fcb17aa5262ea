package api

import (
	"context"
	"net/netip"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
)

// isOpenTo reports whether the caller may operate the cluster without a login. They must have asked for this machine by an address or
// name that always means it: a page of another site could have its own name lead here.
func (a *API) isOpenTo(ctx context.Context) bool {
	if !a.cfg.Open || !a.cfg.OperatorOpen {
		return false
	}
	host := proxies.Hostname(ClientOf(ctx).Asked)
	address, err := netip.ParseAddr(host)
	return proxies.IsLocal(host) || err == nil && address.IsLoopback()
}
