package peers

import (
	"time"

	"github.com/atollregistry/atoll/blobstore"
	atoll "github.com/atollregistry/atoll/proto"
)

// Nodes implements blobstore.Cluster: the members that hold shards, with their latest state. Witnesses are left out.
func (p *Watcher) Nodes() []blobstore.NodeInfo {
	members := p.Members()
	free, closing := p.OwnRoom()
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	infos := make([]blobstore.NodeInfo, 0, len(members))
	for _, member := range members {
		if member.Witness {
			continue
		}
		info := blobstore.NodeInfo{
			ID:            member.Id,
			Zone:          member.Zone,
			Draining:      member.State == atoll.NodeState_NODE_STATE_DRAINING,
			Down:          member.Liveness == atoll.Liveness_LIVENESS_DOWN,
			CapacityBytes: member.CapacityBytes,
		}
		if member.Id == p.id {
			info.Healthy, info.FreeBytes = !closing, free
		} else if known := p.known[member.Id]; known != nil && known.stats != nil {
			info.Healthy, info.FreeBytes = known.isHealthy(now), known.stats.FreeBytes
			info.SetAside = p.isSetAside(member.Id)
		}
		infos = append(infos, info)
	}
	return infos
}
