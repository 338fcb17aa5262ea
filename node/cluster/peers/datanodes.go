package peers

import (
	"cmp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	atoll "github.com/atollregistry/atoll/proto"
)

// Nodes implements blobstore.Cluster: the members that hold shards, with their latest state. Witnesses are left out.
func (p *Watcher) Nodes() []layout.NodeInfo {
	members := p.Members()
	own := p.OwnInfo()
	awaitsRescue := slices.ContainsFunc(members, func(member *atoll.Node) bool { return member.LostWritesUnixMs != 0 })
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	infos := make([]layout.NodeInfo, 0, len(members))
	for _, member := range members {
		if member.Witness {
			continue
		}
		info := layout.NodeInfo{
			ID:            member.Id,
			Zone:          member.Zone,
			Draining:      member.State == atoll.NodeState_NODE_STATE_DRAINING,
			Down:          member.Liveness == atoll.Liveness_LIVENESS_DOWN,
			CapacityBytes: member.CapacityBytes,
			KeepsReplaced: awaitsRescue,
		}
		if member.Id == p.id {
			info.Healthy = own.Healthy
			setSpace(&info, own)
		} else if known := p.known[member.Id]; known != nil && known.stats != nil {
			info.Healthy = known.isHealthy(now)
			setSpace(&info, layout.NodeInfo{
				FreeBytes: known.stats.FreeBytes, CapacityBytes: known.stats.CapacityBytes,
				ReturningBytes: known.stats.ReturningBytes, OverdrawnBytes: known.stats.OverdrawnBytes, WritingBytes: known.stats.WritingBytes,
				DiskInDoubt: known.stats.DiskInDoubt, OnlyFirstDisk: known.stats.OnlyFirstDisk, Obstacle: ObstacleOf(known.stats),
			})
			info.Stopping = known.stats.Closing
			info.RoundTrip = known.roundTrip
			info.SetAside = p.isSetAside(member.Id)
		}
		infos = append(infos, info)
	}
	return infos
}

// setSpace sets what a node has measured. The capacity on record stays only if it has no working disk.
func setSpace(info *layout.NodeInfo, measured layout.NodeInfo) {
	info.FreeBytes = measured.FreeBytes
	info.Obstacle = measured.Obstacle
	info.WritingBytes = measured.WritingBytes
	info.DiskInDoubt = measured.DiskInDoubt
	info.OnlyFirstDisk = measured.OnlyFirstDisk
	info.ReturningBytes = measured.ReturningBytes
	info.OverdrawnBytes = measured.OverdrawnBytes
	info.CapacityBytes = cmp.Or(measured.CapacityBytes, info.CapacityBytes)
}

// StateOf returns the state of a disk. A node of 0.7.0 reports none.
func StateOf(disk *atoll.DiskReport) layout.DiskState {
	switch {
	case disk.GetState() != "":
		return layout.DiskState(disk.GetState())
	case disk.GetFault() != "":
		return layout.DiskFailed
	case disk.GetFreeBytes() == 0:
		return layout.DiskOutOfBytes
	}
	return layout.DiskSound
}

// ObstacleOf returns what keeps a node from taking shards, unless that is a lack of bytes.
func ObstacleOf(stats *atoll.HeartbeatResponse) layout.DiskState {
	if stats.GetFreeBytes() > 0 {
		return ""
	}
	var states []layout.DiskState
	for _, disk := range stats.GetDisks() {
		states = append(states, StateOf(disk))
	}
	return layout.ObstacleOf(states)
}

// FailingDisksAreRead reports whether a disk fails, and all that do still return their shards.
func (p *Watcher) FailingDisksAreRead() (areRead bool) {
	for id, report := range p.Reports() {
		for _, disk := range report.Stats.GetDisks() {
			if disk.GetFault() != "" && (!StateOf(disk).CanBeRead() || !p.Reachable(id)) {
				return false
			}
			areRead = areRead || disk.GetFault() != ""
		}
	}
	return areRead
}

// HasItsShards reports whether a node answers, and can read the shards that the records count there.
func (p *Watcher) HasItsShards(nodeID string) bool {
	if nodeID == p.id {
		return !p.OwnHeartbeat().GetHidesShards()
	}
	stats, _, _ := p.LastHeartbeat(nodeID)
	return p.Reachable(nodeID) && !stats.GetHidesShards()
}

// HidesShards reports whether a node answers, but can't read shards that the records count there.
func (p *Watcher) HidesShards(nodeID string) bool {
	if nodeID == p.id {
		return p.OwnHeartbeat().GetHidesShards()
	}
	stats, _, _ := p.LastHeartbeat(nodeID)
	return p.Reachable(nodeID) && stats.GetHidesShards()
}

// LackingDisks returns the ids of the nodes whose missing shards may merely be out of reach, on a disk that fails or has just returned.
func (p *Watcher) LackingDisks() map[string]bool {
	hasFault := func(disk *atoll.DiskReport) bool { return disk.GetFault() != "" }
	lacking := map[string]bool{}
	for id, report := range p.Reports() {
		lacking[id] = report.Stats.GetClaimingShards() || slices.ContainsFunc(report.Stats.GetDisks(), hasFault)
	}
	return lacking
}

// OthersArePushedTo reports whether clients push at another node.
func (p *Watcher) OthersArePushedTo() bool {
	for _, member := range p.Members() {
		stats, age, ok := p.LastHeartbeat(member.Id)
		if ok && age < HealthyFor && !member.Witness && stats.Pushing {
			return true
		}
	}
	return false
}
