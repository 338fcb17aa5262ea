package upkeep

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// This file tells whether work will fit before it begins, and how much space is missing if not.

// sampleExtents is how many extents stand for all. Their ids are random, so the first ones of a list are a fair sample.
const sampleExtents = 1000

// sample has the first of some extents, and counts all.
type sample struct {
	extents []*proto.Extent
	count   int
}

func (s *sample) add(extent *proto.Extent) {
	if s.count++; s.count <= sampleExtents {
		s.extents = append(s.extents, extent)
	}
}

// share returns the part of the extents that it has.
func (s *sample) share() float64 { return float64(len(s.extents)) / float64(s.count) }

// missingForRepair returns the space that the repair of the extents lacks. They were found in so much of their list.
func (s *sample) missingForRepair(v *layout.Survey, covered float64) uint64 {
	if s.count == 0 {
		return 0
	}
	forecast := v.Forecast(s.share() * covered)
	for _, extent := range s.extents {
		_ = forecast.Add(extent) // An extent that waits for something else takes no space.
	}
	return forecast.MissingBytes()
}

// shareOfIDs returns the part of all ids that lies between two, going round after the last. It returns 1 if they hardly differ.
func shareOfIDs(from, to []byte) float64 {
	var first, last [4]byte
	copy(first[:], from)
	copy(last[:], to)
	distance := binary.BigEndian.Uint32(last[:]) - binary.BigEndian.Uint32(first[:])
	return cmp.Or(float64(distance)/(1<<32), 1)
}

// ShortageError says that work does not fit. It wraps ErrNoSpace.
type ShortageError struct {
	// MissingBytes is the space that the nodes lack together.
	MissingBytes uint64
}

func (e *ShortageError) Error() string {
	return fmt.Sprintf("%d bytes are missing: %v", e.MissingBytes, layout.ErrNoSpace)
}

func (e *ShortageError) Unwrap() error { return layout.ErrNoSpace }

// CheckDrain checks whether the other nodes could take a node's shards, and new blobs after that. It plans the move of
// each shard with the space that the nodes have now, after that of the drains and repairs that are under way. It fails with
// ErrInsufficientNodes or ErrNoSpace, which may be a *ShortageError, if they could not, or with the catalog's error.
func CheckDrain(ctx context.Context, rules layout.Rules, nodes []layout.NodeInfo, catalog Catalog, nodeID string) error {
	for i := range nodes {
		nodes[i].Draining = nodes[i].Draining || nodes[i].ID == nodeID
	}
	v := layout.NewSurvey(rules, nodes)
	// Even if there is nothing to move, pushes need as many nodes as the smallest layout has shards.
	if _, err := v.LayoutNow(layout.Layout{Size: 1}); err != nil {
		return err
	}
	forecast := v.Forecast(1)
	var emptied []string
	for _, n := range nodes {
		if !n.Draining && !n.Down {
			continue
		}
		err := eachExtentOn(ctx, catalog, n.ID, func(extent *proto.Extent) error {
			booked := slices.ContainsFunc(extent.GetHolders(), func(id string) bool { return slices.Contains(emptied, id) })
			if booked {
				return nil
			}
			err := forecast.Add(extent)
			if !slices.Contains(extent.GetHolders(), nodeID) {
				return nil // What others wait for does not stop this drain.
			}
			return err
		})
		if err != nil {
			return err
		}
		emptied = append(emptied, n.ID)
	}
	if missing := forecast.MissingBytes(); missing > 0 && v.ByID[nodeID] != nil && v.ByID[nodeID].HeldBytes > 0 {
		return &ShortageError{MissingBytes: missing}
	}
	return nil
}

func eachExtentOn(ctx context.Context, catalog Catalog, nodeID string, visit func(*proto.Extent) error) error {
	for after := []byte(nil); ; {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("list the extents of node %s: %w", nodeID, err)
		}
		extents, err := catalog.ExtentsOn(nodeID, after, scanPage)
		if err != nil {
			return fmt.Errorf("list extents: %w", err)
		}
		for _, extent := range extents {
			if err := visit(extent); err != nil {
				return err
			}
			after = extent.GetId()
		}
		if len(extents) < scanPage {
			return nil
		}
	}
}

// Healing says whether the cluster has the room to heal after losing its largest node.
type Healing struct {
	// Node is that node's id.
	Node string
	// MissingBytes is the space that the others lack together. If they lack none, SpareBytes is how many bytes of large blobs
	// may still be added before they do.
	MissingBytes, SpareBytes uint64
}

// ForecastHealing plans the repair of a sample of the largest node's extents. That is the one with the most room for shards, since
// other files may take part of a disk. It fails with ErrInsufficientNodes if no space would help, or with the catalog's error.
func ForecastHealing(rules layout.Rules, nodes []layout.NodeInfo, catalog Catalog) (Healing, error) {
	if len(nodes) == 0 {
		return Healing{}, layout.ErrInsufficientNodes
	}
	largest := slices.MaxFunc(nodes, func(a, b layout.NodeInfo) int {
		return cmp.Or(cmp.Compare(a.HeldBytes+a.FreeBytes, b.HeldBytes+b.FreeBytes), cmp.Compare(b.ID, a.ID))
	})
	nodes = slices.Clone(nodes)
	lost := &nodes[slices.Index(nodes, largest)]
	lost.Healthy, lost.Down = false, true
	v := layout.NewSurvey(rules, nodes)
	if _, err := v.LayoutNow(layout.Layout{Size: 1}); errors.Is(err, layout.ErrInsufficientNodes) {
		return Healing{}, err
	}
	extents, err := catalog.ExtentsOn(largest.ID, nil, sampleExtents)
	if err != nil {
		return Healing{}, fmt.Errorf("list extents: %w", err)
	}
	share := 1.0
	if len(extents) == sampleExtents {
		share = min(1, float64(shardBytes(extents))/float64(max(1, largest.HeldBytes)))
	}
	forecast := v.Forecast(share)
	for _, extent := range extents {
		_ = forecast.Add(extent) // An extent that waits for something else takes no space.
	}
	return Healing{Node: largest.ID, MissingBytes: forecast.MissingBytes(), SpareBytes: forecast.SpareBytes()}, nil
}

// shardBytes adds up one shard of each extent.
func shardBytes(extents []*proto.Extent) (sum int64) {
	for _, extent := range extents {
		if l, err := layout.Of(extent); err == nil {
			sum += l.ShardBytes()
		}
	}
	return sum
}
