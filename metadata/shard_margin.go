package metadata

import (
	"context"
	"fmt"
	"math"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// Margin says which further failures the stored extents survive. Inline extents are on every node, and don't count.
type Margin struct {
	// Nodes is how many more nodes may fail, whichever they are. It is negative if an extent can't be read already, and
	// math.MaxInt if there is no extent.
	Nodes int
	// ByZone counts, for each zone, the extents that can be read now but not without that zone.
	ByZone map[string]uint64
	// Exposed counts the extents that depend on a zone in this way, each once.
	Exposed uint64
	// ByParity counts the extents by their number of parity shards.
	ByParity map[int]uint64
}

// coldRest is how many times as long as it has worked Margin rests until the first check has brought the state into the page cache.
const coldRest = 9

// Margin measures the margin of the extents in this node's state. zones has the zone, or an empty string, of each node
// that answers, by id; shards on other nodes count as missing. It reads every extent, without holding up changes.
// Errors: ErrCorrupt, ErrClosed, and that of ctx.
func (s *Store) Margin(ctx context.Context, zones map[string]string) (*Margin, error) {
	margin := &Margin{Nodes: math.MaxInt, ByZone: map[string]uint64{}, ByParity: map[int]uint64{}}
	pacer := loop.NewPacer(coldRest)
	for after := []byte(nil); ; {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		extents, err := s.Extents(after, pageRecords)
		if err != nil {
			return nil, fmt.Errorf("find which failures the extents survive: %w", err)
		}
		for _, extent := range extents {
			after = extent.GetId()
			if extent.GetLayout() != nil {
				margin.add(extent, zones)
			}
		}
		if len(extents) < pageRecords {
			return margin, nil
		}
		if !s.machine.Verified() {
			_ = pacer.Rest(ctx) // The loop notices the end of ctx.
		}
	}
}

func (m *Margin) add(extent *proto.Extent, zones map[string]string) {
	spare, inZone := -int(extent.GetLayout().GetDataShards()), map[string]int{}
	for number, holder := range extent.GetHolders() {
		if zone, answers := zones[holder]; answers && !isDamaged(extent, number) {
			spare++
			inZone[zone]++
		}
	}
	m.Nodes = min(m.Nodes, spare)
	m.ByParity[int(extent.GetLayout().GetParityShards())]++
	exposed := false
	for zone, shards := range inZone {
		if zone != "" && spare >= 0 && shards > spare {
			m.ByZone[zone]++
			exposed = true
		}
	}
	if exposed {
		m.Exposed++
	}
}
