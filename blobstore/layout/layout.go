// Package layout decides where the bytes of an extent go. It is pure arithmetic: it reads no files, asks no nodes and
// has no clock.
//
// Layout (layout.go) cuts an extent into stripes and cells. Erasure (erasure.go) computes parity and rebuilds missing
// cells. Place (placement.go) chooses nodes for shards, and Survey (repairplan.go) plans what to do about lost ones.
// shardfile.go is the format of shard files.
package layout

import (
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

const (
	// MaxCellBytes bounds a cell, so that any cell fits into one message.
	MaxCellBytes = 1 << 20
	// MaxDataShards bounds k. The erasure code would allow 256 shards in all.
	MaxDataShards = 32
	// MaxParityShards bounds m.
	MaxParityShards = 8
	// MaxShardCells bounds the cells of a shard, and thus a trailer in a message or in memory: 1 MiB.
	MaxShardCells = 1 << 18
)

// Layout computes how the bytes of one extent are cut into stripes and cells. All sizes are in bytes.
//
// Stripe s has the k*cell bytes of the extent from s*k*cell on, where cell is the layout's cell size; data shard d has
// their d-th cell. The last stripe may be short: its cells have ceil(rest/k) bytes, and zeros pad it to k such cells.
// So every shard, data or parity, has one cell in each stripe, and all shards are equally long.
type Layout struct {
	// Data and Parity are k and m.
	Data, Parity int
	// Cell is the size of a cell in every stripe but the last.
	Cell int
	// Size is the extent's.
	Size uint64
}

// New checks a layout and binds it to the size of an extent. It fails with ErrInvalid if no extent can have that
// layout.
func New(l *proto.Layout, extentBytes uint64) (Layout, error) {
	k, m, cell := l.GetDataShards(), l.GetParityShards(), l.GetCellBytes()
	switch {
	case k < 1 || k > MaxDataShards || m > MaxParityShards:
		return Layout{}, fmt.Errorf("layout with %d data and %d parity shards: %w", k, m, ErrInvalid)
	case cell < 1 || cell > MaxCellBytes:
		return Layout{}, fmt.Errorf("layout with cells of %d bytes: %w", cell, ErrInvalid)
	case extentBytes < 1 || extentBytes > MaxShardCells*uint64(cell)*uint64(k):
		return Layout{}, fmt.Errorf("extent of %d bytes in cells of %d on %d data shards: %w", extentBytes, cell, k, ErrInvalid)
	}
	return Layout{Data: int(k), Parity: int(m), Cell: int(cell), Size: extentBytes}, nil
}

// Of returns the layout of a recorded extent. It fails with ErrInvalid if the record contradicts itself.
func Of(e *proto.Extent) (Layout, error) {
	l, err := New(e.GetLayout(), e.GetSize())
	if err != nil {
		return Layout{}, fmt.Errorf("extent %x: %w", e.GetId(), err)
	}
	if len(e.GetHolders()) != l.Shards() {
		return Layout{}, fmt.Errorf("extent %x: %d holders for %d shards: %w", e.GetId(), len(e.GetHolders()), l.Shards(), ErrInvalid)
	}
	return l, nil
}

// IsInline reports whether an extent's bytes are in its record.
func IsInline(e *proto.Extent) bool { return e.GetLayout() == nil }

// Shards returns k+m.
func (l Layout) Shards() int { return l.Data + l.Parity }

// Mirrored reports whether every shard is a full copy of the extent.
func (l Layout) Mirrored() bool { return l.Data == 1 }

// SafeShards returns how many shards must be durable before an extent counts as written: one may be lost right away,
// unless there is no redundancy at all.
func (l Layout) SafeShards() int { return l.Data + min(1, l.Parity) }

// StripeBytes returns the data bytes in a full stripe.
func (l Layout) StripeBytes() int { return l.Data * l.Cell }

// Stripes returns the number of stripes, which is also the number of cells in each shard.
func (l Layout) Stripes() int {
	full := uint64(l.StripeBytes())
	return int((l.Size + full - 1) / full)
}

// DataBytes returns how many bytes of the extent are in a stripe.
func (l Layout) DataBytes(stripe int) int {
	full := uint64(l.StripeBytes())
	return int(min(full, l.Size-uint64(stripe)*full))
}

// CellBytes returns the size of the cells of a stripe.
func (l Layout) CellBytes(stripe int) int {
	return (l.DataBytes(stripe) + l.Data - 1) / l.Data
}

// ShardBytes returns the size of a shard, which is the sum of its cells.
func (l Layout) ShardBytes() int64 {
	last := l.Stripes() - 1
	return int64(last)*int64(l.Cell) + int64(l.CellBytes(last))
}

// CellOffset returns a cell's offset in its shard.
func (l Layout) CellOffset(stripe int) int64 { return int64(stripe) * int64(l.Cell) }

// CellsBytes returns the size of a run of cells of one shard.
func (l Layout) CellsBytes(first, cells int) int {
	if cells == 0 {
		return 0
	}
	last := first + cells - 1
	return (cells-1)*l.Cell + l.CellBytes(last)
}

// RunCells returns how many cells of a shard are read at once.
func (l Layout) RunCells() int { return max(1, MaxReadBytes/l.Cell) }

// StripeRange is the part of a byte range that lies in one stripe.
type StripeRange struct {
	// From and To bound the wanted bytes in the stripe's data.
	From, To int
	// FirstShard and LastShard are the first and last data shards with these bytes.
	FirstShard, LastShard int
}

// StripeRange returns the part of a byte range of the extent that lies in a stripe.
func (l Layout) StripeRange(stripe int, offset, length uint64) StripeRange {
	start := uint64(stripe) * uint64(l.StripeBytes())
	end := start + uint64(l.DataBytes(stripe))
	from := int(max(offset, start) - start)
	to := int(min(offset+length, end) - start)
	cell := l.CellBytes(stripe)
	return StripeRange{From: from, To: to, FirstShard: from / cell, LastShard: (to - 1) / cell}
}

// Message returns the layout as records have it, without the size.
func (l Layout) Message() *proto.Layout {
	return &proto.Layout{DataShards: uint32(l.Data), ParityShards: uint32(l.Parity), CellBytes: uint32(l.Cell)}
}
