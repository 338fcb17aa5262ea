package swarm

import "github.com/atollregistry/atoll/node/edge/chain"

// parentPace is what one download has had from its parent, while that did not wait itself.
//
// The delay account adds up all downloads, so fast ones can hide a laggard. That could not catch up later if a distance
// or a proxy limits each connection to the cluster. So it takes a detour of its own.
type parentPace struct {
	parent chain.Parent
	transfer
}

// lags reports whether the parent has cost maxDelay against one connection to the cluster. It allows for TCP, which
// shares a link unevenly.
func (p *parentPace) lags(cluster *gauge) bool {
	if cluster.clusterRate() == 0 {
		return false
	}
	due := clearShare * cluster.clusterRate() / float64(max(cluster.connections, p.streams))
	return p.lostAgainst(due) >= maxDelay
}

// watchPace samples one download, and has it avoid a parent that lags. The caller holds the lock.
func (d *detours) watchPace(g *guide, account *delayAccount) {
	parent := g.current.Load().Parent
	if parent.ID == "" {
		return
	}
	if g.pace.parent != parent {
		g.pace = parentPace{parent: parent}
	}
	if s := g.awaited.Load(); s != nil && s.from.Parent == parent && !s.isHeldUp() {
		g.pace.add(sample{bytes: float64(s.arrived.Swap(0)), streams: len(d.guides)})
	}
	if account.trust == trustNone || !g.pace.lags(&account.gauge) {
		g.laggard.Store(chain.Parent{})
	} else if g.laggard.Swap(parent) != parent {
		d.begun.Add(1)
		d.store.cfg.Log.Info().Str("blob", g.grant.Digest).Str("neighbour", parent.Address).
			Msg("reading one blob from the cluster, since that is faster than its neighbour")
	}
}
