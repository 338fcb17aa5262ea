package peers

import (
	"time"

	"github.com/atollregistry/atoll/node/cluster/identity"
	atoll "github.com/atollregistry/atoll/proto"
)

// Holdings describes all members' certificates as far as they are known.
func (p *Watcher) Holdings() (nodes []identity.Holding) {
	for _, member := range p.Members() {
		h := identity.Holding{Name: member.Name, Down: member.Liveness == atoll.Liveness_LIVENESS_DOWN}
		stats, _, known := p.LastHeartbeat(member.Id)
		if member.Id == p.id {
			stats, known = p.OwnHeartbeat(), true
		}
		if known && stats.GetCertificateExpiresUnixMs() > 0 {
			h.Known, h.Revision, h.Issuer = true, stats.GetAuthorityRevision(), stats.GetCertificateIssuer()
			h.Issued, h.Expires = time.UnixMilli(stats.GetCertificateIssuedUnixMs()).UTC(), time.UnixMilli(stats.GetCertificateExpiresUnixMs()).UTC()
		}
		nodes = append(nodes, h)
	}
	return nodes
}
