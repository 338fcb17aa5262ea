package layout

import (
	"errors"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file carries repair out on paper, to tell beforehand whether it will fit.

const (
	// plenty is the free space of nodes in a cluster that lacks none.
	plenty = 1 << 60
	// forecastErrorShare is the part of the free space that is not counted on: files have checksums, and jobs end in another order.
	forecastErrorShare = 20
	// pieceBytes is the size into which an extent of a sample is cut, since it stands for many that go to different nodes.
	pieceBytes = 64 << 20
)

// Forecast is the space that repair needs for some extents, which may be a sample of those that it has work for.
type Forecast struct {
	// actual has the nodes' space beyond their headroom, scaled down to the sample. The extents that don't fit there are
	// booked in unlimited.
	actual, unlimited *Survey
	share             float64
}

// Forecast returns a forecast without extents. share is the part of all the work that its extents will be, up to 1.
func (v *Survey) Forecast(share float64) *Forecast {
	scaled := func(n NodeInfo) int64 {
		spare := freeAtRest(n) - headroom(n)
		spare -= (max(0, spare) + headroom(n)) / forecastErrorShare
		return headroom(n) + int64(float64(spare)*share)
	}
	return &Forecast{
		actual:    v.withNodes(withFree(v.Nodes, scaled)),
		unlimited: v.withNodes(withFree(v.Nodes, func(NodeInfo) int64 { return plenty })),
		share:     share,
	}
}

// withNodes returns a survey of the same members with other space, which does not change whether the zone rule is kept.
func (v *Survey) withNodes(nodes []NodeInfo) *Survey {
	other := NewSurvey(v.Rules, nodes)
	other.keepsZones, other.zoneAway = v.keepsZones, v.zoneAway
	return other
}

// Add books all that an extent needs. It fails like Plan if no space would help.
func (f *Forecast) Add(extent *proto.Extent) error {
	pieces := max(1, min(extent.GetSize()/pieceBytes, uint64(1/f.share)))
	piece := &proto.Extent{
		Id: extent.GetId(), Size: extent.GetSize() / pieces, Layout: extent.GetLayout(),
		Holders: extent.GetHolders(), DamagedShards: extent.GetDamagedShards(),
	}
	for range pieces {
		err := f.actual.Book(piece)
		if errors.Is(err, ErrNoSpace) {
			err = f.unlimited.Book(piece)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// AddConversion books the job that a function plans for an extent, as if no space were lacking.
func (f *Forecast) AddConversion(plan func(*Survey) *Job) {
	if todo := plan(f.unlimited); todo != nil {
		f.unlimited.carryOut(todo)
	}
}

// MissingBytes returns how much space the nodes lack together; 0 if all extents fit.
func (f *Forecast) MissingBytes() uint64 {
	var missing int64
	for id, lowest := range f.unlimited.lowest {
		n := *f.actual.ByID[id]
		missing += max(0, plenty-lowest+headroom(n)-int64(n.FreeBytes))
	}
	if len(f.unlimited.lowest) > 0 {
		missing = max(missing, 1)
	}
	return uint64(float64(missing) / f.share)
}

// SpareBytes returns how many bytes of further large blobs would fit beyond the headroom, once all is done.
func (f *Forecast) SpareBytes() uint64 {
	if f.MissingBytes() > 0 {
		return 0
	}
	left := withFree(f.actual.Nodes, func(n NodeInfo) int64 { return int64(n.FreeBytes) - headroom(n) })
	return uint64(float64(f.actual.withNodes(left).Pushable()) / f.share)
}

// Book plans all that an extent needs, and changes the nodes' free space as if that had been done and the replaced shards had
// gone. It fails like Plan.
func (v *Survey) Book(extent *proto.Extent) error {
	for {
		_, todo, why := v.Plan(extent, Failure{})
		if todo == nil {
			return why
		}
		extent = v.carryOut(todo)
	}
}

// carryOut books a job, and returns what it makes of its extent.
func (v *Survey) carryOut(todo *Job) *proto.Extent {
	extent := todo.Task.GetExtent()
	l, _ := Of(extent) // There are no jobs for records that make no sense.
	if v.lowest == nil {
		v.lowest = make(map[string]int64)
	}
	replaced := extent.GetHolders()
	if todo.replacement == nil {
		replaced = replaced[todo.Task.GetShardNumber():][:1]
	}
	frees := make(map[*NodeInfo]int64)
	for _, id := range replaced {
		if n := v.ByID[id]; n != nil {
			frees[n] = claimOn(*n, extent, l, 0, false).frees
		}
	}
	for _, c := range v.claims(todo) {
		n := v.ByID[c.node]
		n.FreeBytes -= min(n.FreeBytes, uint64(c.bytes))
		if lowest, known := v.lowest[c.node]; !known || int64(n.FreeBytes) < lowest {
			v.lowest[c.node] = int64(n.FreeBytes)
		}
	}
	for n, bytes := range frees {
		n.FreeBytes += uint64(bytes)
	}
	if todo.replacement != nil {
		return todo.replacement
	}
	number := todo.Task.GetShardNumber()
	moved := &proto.Extent{Id: extent.GetId(), Size: extent.GetSize(), Layout: extent.GetLayout(), Holders: slices.Clone(extent.GetHolders())}
	moved.Holders[number] = todo.Node
	moved.DamagedShards = slices.DeleteFunc(slices.Clone(extent.GetDamagedShards()), func(damaged uint32) bool { return damaged == number })
	return moved
}
