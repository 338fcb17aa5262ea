package upkeep

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// This file has what TestClusterLivesForYears takes from atoll's account of space. Its checks use none of it.

// replacedAfter is when a replaced shard is deleted.
const replacedAfter = replacedGrace

func reportOf(m *machine, now time.Time) layout.NodeInfo {
	return layout.NodeInfo{
		FreeBytes: uint64(m.free()), CapacityBytes: uint64(m.size), ReturningBytes: uint64(m.leaving(now)),
		OverdrawnBytes: uint64(max(0, m.used+m.copied-m.size)),
	}
}

// replacement returns what a worker makes of an extent that it stores again.
func (w *world) replacement(task *proto.RepairTask) (*proto.Extent, error) {
	if slices.ContainsFunc(task.GetHolders(), func(id string) bool { return w.machine(id) == nil || !w.machine(id).runs() }) {
		return nil, layout.ErrInsufficientNodes
	}
	return &proto.Extent{Id: w.newID(), Size: task.GetExtent().GetSize(), Layout: task.GetLayout(), Holders: task.GetHolders()}, nil
}

func (w *world) pushable() int64 { return int64(layout.NewSurvey(lifeRules, w.nodes()).Pushable()) }

func (w *world) eviction(history int64) int64 {
	v := layout.NewSurvey(lifeRules, w.nodes())
	for node, bytes := range w.status.Promised {
		v.Promise(node, bytes)
	}
	return int64(v.Eviction(uint64(history)))
}

func (w *world) missingBytes() uint64 { return w.status.MissingBytes }

// healing returns the largest node, and how much more could be stored before the cluster would not heal without it.
func (w *world) healing() (largest string, spareBytes uint64) {
	h, _ := ForecastHealing(lifeRules, w.nodes(), w) // Too few nodes have no spare bytes.
	return h.Node, h.SpareBytes
}
