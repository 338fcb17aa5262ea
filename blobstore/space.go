package blobstore

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
)

// This file measures the node's space, and answers questions about the cluster's from the one account in package layout.

// pushLasts is how long a node counts as pushed to after an append has ended. It outlasts a heartbeat and the leader's next look.
const pushLasts = 10 * time.Second

// pushes knows whether clients push here.
type pushes struct {
	running atomic.Int64
	// ended is when the last one did, since the store was opened; 0 for never.
	ended atomic.Int64
}

func (p *pushes) begin() { p.running.Add(1) }

func (p *pushes) end(since time.Time) {
	p.ended.Store(max(1, int64(time.Since(since))))
	p.running.Add(-1)
}

// IsPushedTo reports whether a client is pushing at this node, or has just tried to.
func (s *Store) IsPushedTo() bool {
	if s.pushes.running.Load() > 0 {
		return true
	}
	ended := time.Duration(s.pushes.ended.Load())
	return ended > 0 && time.Since(s.opened)-ended < pushLasts
}

// Space returns the bytes free for new shards on this node, without the reserve, and the capacity that the node offers,
// which includes the shards that are on record here. Disks that are out of service or can't be queried count for
// neither.
func (s *Store) Space() (free, capacity uint64) {
	free, capacity = s.disks.Space()
	if s.cfg.CapacityBytes == 0 {
		return free, capacity
	}
	usage, err := s.catalog.ShardUsage()
	if err != nil {
		s.log.Error().Err(err).Msg("cannot read what this node holds; it offers no space for new shards")
		return 0, capacity
	}
	held := usage[s.cluster.Self()].GetBytes()
	return min(free, capacity-min(capacity, held)), capacity
}

// Own returns this node's space: free, returning and overdrawn bytes, its capacity, and the faults of its disks.
func (s *Store) Own() layout.NodeInfo {
	var own layout.NodeInfo
	own.FreeBytes, own.CapacityBytes = s.Space()
	if s.cfg.CapacityBytes == 0 { // A capacity that is set is used up by what is on record, and replaced shards are not.
		own.ReturningBytes = s.sweeps.Returning()
	}
	own.WritingBytes = s.disks.Writing()
	own.DiskInDoubt = s.disks.InDoubt() || s.unreported.Load() > 0
	own.OnlyFirstDisk = len(s.disks.All) > 1 && slices.Equal(s.disks.Serving(), s.disks.All[:1])
	if own.FreeBytes == 0 {
		own.OverdrawnBytes = s.disks.Overdrawn()
		var states []layout.DiskState
		for _, status := range s.disks.Status() {
			states = append(states, status.State)
		}
		own.Obstacle = layout.ObstacleOf(states)
	}
	return own
}

// Pushable returns how many bytes of large blobs can be pushed now, at least.
func (s *Store) Pushable() uint64 { return layout.NewSurvey(s.rules(), s.nodes()).Pushable() }

// PushableBeside returns Pushable and PushableBeforeEviction as they will be once some bytes that were written are on record. Disks
// count them already, but a capacity that is set does not.
func (s *Store) PushableBeside(unrecorded uint64) (all, beforeEviction uint64) {
	if s.cfg.CapacityBytes == 0 {
		unrecorded = 0
	}
	survey := layout.NewSurvey(s.rules(), s.nodes())
	return max(survey.Pushable(), unrecorded) - unrecorded, max(survey.PushableBeforeEviction(), unrecorded) - unrecorded
}

// PushableBeforeEviction returns how many of those bytes cost no history.
func (s *Store) PushableBeforeEviction() uint64 {
	return layout.NewSurvey(s.rules(), s.nodes()).PushableBeforeEviction()
}

// Book sets space aside for a blob that no client has pushed, until release is called. Like a repair, it leaves the nodes' margins and
// what repair was promised. Errors: those of CheckPush.
func (s *Store) Book(bytes uint64) (release func(), err error) {
	if err := s.CheckPush(); err != nil {
		return nil, err
	}
	nodes := layout.ForRefill(s.nodes())
	status, _ := s.RepairStatus()
	for i, n := range nodes {
		nodes[i].FreeBytes -= min(n.FreeBytes, uint64(status.Promised[n.ID]))
	}
	release = func() { s.booked.Add(-int64(bytes)) }
	if uint64(s.booked.Add(int64(bytes))) > layout.NewSurvey(s.rules(), nodes).Pushable() {
		release()
		return nil, fmt.Errorf("%d bytes don't fit beside the room that is kept for pushes, so add nodes or space: %w", bytes, layout.ErrNoSpace)
	}
	return release, nil
}

// Healing fails with ErrInsufficientNodes if too few nodes would be left for any repair, or with the catalog's error.
func (s *Store) Healing() (upkeep.Healing, error) {
	return upkeep.ForecastHealing(s.rules(), s.nodes(), s.catalog)
}

// Eviction returns how many bytes of blobs should go so that pushes keep their room, if at most so many can. It returns 0 if pushes
// have room, and if none would succeed even then. What repair has just written counts as free: history does not pay for it.
func (s *Store) Eviction(evictable uint64) uint64 {
	v := layout.NewSurvey(s.rules(), s.nodes())
	status, _ := s.RepairStatus()
	for node, bytes := range status.Promised {
		v.Promise(node, bytes)
	}
	return v.Eviction(evictable)
}

// Unaccounted returns a number for each node that answers, which grows with the bytes that something else than its shards takes.
func (s *Store) Unaccounted() map[string]int64 { return layout.Unaccounted(s.nodes()) }

// expectsRoom reports whether a push that finds no room is about to get some, from replaced shards or from history.
func (s *Store) expectsRoom(plan extentPlan) bool {
	nodes := s.nodesWithout(plan)
	regainsRoom := func(n layout.NodeInfo) bool {
		return n.Healthy && n.Obstacle == "" && n.ReturningBytes > n.OverdrawnBytes
	}
	if slices.ContainsFunc(nodes, regainsRoom) {
		return true
	}
	return s.cfg.HistoryBytes != nil && layout.NewSurvey(s.rules(), nodes).Eviction(s.cfg.HistoryBytes()) > 0
}
