package upkeep

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxRebalanceScan bounds the extents of one node that one search for shards to move looks at.
	maxRebalanceScan = 5000
	// improveRest is how long to wait after a complete search has found only improvements that are impossible now.
	improveRest = 20 * time.Second
)

// rebalanceLists is what the names of rebalance's lists begin with.
const rebalanceLists = "rebalance "

// load is a node's share of the shards, including planned moves.
type load struct {
	node  layout.NodeInfo
	bytes float64
}

// fill returns how full a node is, as a fraction of its capacity.
func (l *load) fill() float64 { return l.bytes / float64(max(l.node.CapacityBytes, 1)) }

func byFill(x, y *load) int {
	return cmp.Or(cmp.Compare(x.fill(), y.fill()), cmp.Compare(x.node.ID, y.node.ID))
}

// planRebalance looks for shards to move off nodes that are fuller than others, fullest first.
func (r *Repairer) planRebalance(v *layout.Survey, b *batches) error {
	if r.Catalog.LocalSettings().GetRebalancePaused() || r.now().Before(r.rebalanceNotBefore) {
		return nil
	}
	usage, err := r.Catalog.ShardUsage()
	if err != nil {
		return fmt.Errorf("ask what nodes hold: %w", err)
	}
	loads := make([]*load, 0, len(v.Nodes))
	for _, node := range v.Nodes {
		loads = append(loads, &load{node: node, bytes: float64(usage[node.ID].GetBytes())})
	}
	slices.SortFunc(loads, byFill)
	stuck, sawAll := false, true
	for _, from := range slices.Backward(loads) {
		if !r.unbalanced(from, loads[0]) {
			continue
		}
		looked, err := r.planMoves(v, from, loads, b)
		if err != nil || len(b.jobs) > 0 {
			return err
		}
		// All shards of this node may have to stay where they are.
		stuck, sawAll = true, sawAll && looked < maxRebalanceScan
	}
	if stuck && sawAll {
		r.rebalanceNotBefore = r.now().Add(improveRest)
	}
	return nil
}

// planMoves looks for shards to move off one node, and returns how many it has looked at.
func (r *Repairer) planMoves(v *layout.Survey, from *load, loads []*load, b *batches) (looked int, err error) {
	list := extentList{name: rebalanceLists + from.node.ID, page: func(after []byte, limit int) ([]*proto.Extent, error) {
		return r.Catalog.ExtentsOn(from.node.ID, after, limit)
	}}
	err = r.scan(list, func(extent *proto.Extent) bool {
		if j := r.planMove(v, extent, from, loads); j != nil && b.idle[j.Node] && !b.add(*j) {
			return false
		}
		looked++
		return looked < maxRebalanceScan && r.unbalanced(from, slices.MinFunc(loads, byFill))
	})
	return looked, err
}

// unbalanced reports whether it is worth moving shards from one node to another, which it is only while that brings
// their loads closer together.
func (r *Repairer) unbalanced(from, to *load) bool {
	difference := from.fill() - to.fill()
	return difference > r.RebalanceThreshold &&
		difference*float64(max(from.node.CapacityBytes, 1)) > float64(r.RebalanceMinBytes)
}

// planMove returns the job that moves a node's shard of an extent to the emptiest node that can have it, and updates
// the loads. It returns nil if no move is worth it.
func (r *Repairer) planMove(v *layout.Survey, extent *proto.Extent, from *load, loads []*load) *layout.Job {
	l, err := layout.Of(extent)
	number := slices.Index(extent.GetHolders(), from.node.ID)
	if err != nil || number < 0 || !r.mayTry(extent) {
		return nil
	}
	inZone := make(map[string]int)
	for _, holder := range extent.GetHolders() {
		if node := v.ByID[holder]; node != nil {
			inZone[node.Zone]++
		}
	}
	var to *load
	failed := r.failed[keyOfExtent(extent)].Nodes
	for _, candidate := range loads {
		node := candidate.node
		crowded := node.Zone != from.node.Zone && inZone[node.Zone] >= inZone[from.node.Zone]
		if slices.Contains(extent.GetHolders(), node.ID) || crowded || !layout.CanTake(node, extent, l) {
			continue
		}
		if to == nil || cmp.Or(layout.CmpFailed(failed, node.ID, to.node.ID), cmp.Compare(candidate.fill(), to.fill())) < 0 {
			to = candidate
		}
	}
	if to == nil || !r.unbalanced(from, to) {
		return nil
	}
	from.bytes -= float64(l.ShardBytes())
	to.bytes += float64(l.ShardBytes())
	return &layout.Job{Task: &proto.RepairTask{Extent: extent, ShardNumber: uint32(number)}, Node: to.node.ID, Spare: l.Parity, Bytes: l.ShardBytes()}
}
