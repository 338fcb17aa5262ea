package node

import (
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/health/clientpath"
)

// newProber returns what tries the other nodes as their clients do.
func (p *parts) newProber(dial transport.Dialer) *clientpath.Prober {
	return &clientpath.Prober{
		Peers: p.peers, Members: p.members, Own: p.ownClientPaths, Dial: dial, Now: p.clientsTime,
		Experience: clientpath.OpenExperience(p.folder.Path, p.component("network")),
	}
}

// ownClientPaths returns nil on a witness, and while the node starts or stops.
func (p *parts) ownClientPaths() *clientpath.Own {
	if p.ready.forPulls() != nil {
		return nil
	}
	redirects := p.cfg.Registry.URL != "" && redirect.RedirectMode(p.cfg.Registry.Redirect) != redirect.RedirectOff
	return &clientpath.Own{
		Config: &p.cfg, Certificates: p.certificates, Floating: p.floating.Accepting(),
		TakesRedirects: redirects && (p.issuer == nil || p.issuer.Covers(p.self)),
	}
}

// clientsTime returns what clients' clocks probably show. One node's wrong clock makes no certificate expire.
func (p *parts) clientsTime() time.Time {
	now := p.peers.Now()
	if passed, ok := p.peers.Passed(); ok && passed.After(now) {
		return passed
	}
	return now
}

func clientPathCapability(c *core, prober *clientpath.Prober) capability {
	return capability{
		serve:      prober.Run,
		middleware: func(next http.Handler) http.Handler { return clientpath.Answer(c.self.Id, next) },
	}
}
