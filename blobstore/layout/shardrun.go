package layout

import (
	"fmt"

	"github.com/atollregistry/atoll/proto"
)

// MaxReadBytes bounds the cells in one answer, and thus its memory.
const MaxReadBytes = 1 << 20

// ReadAheadBytes bounds a run together with the cells ahead of it. A spinning disk reads so much in the time of three seeks.
const ReadAheadBytes = 4 << 20

// ShardRun is a run of cells of one shard of an extent.
type ShardRun struct {
	ExtentID []byte
	Layout   Layout
	// Number is the shard's. First is the number of the first cell, which is also that of its stripe.
	Number, First, Cells int
	// Ahead is how many cells after the run the holder should read ahead.
	Ahead int
}

// Bytes returns the size of the run.
func (r ShardRun) Bytes() int { return r.Layout.CellsBytes(r.First, r.Cells) }

// Cell returns the i-th cell of the run.
func (r ShardRun) Cell(buf []byte, i int) []byte {
	return buf[i*r.Layout.Cell:][:r.Layout.CellBytes(r.First+i)]
}

// Request returns the request for these cells.
func (r ShardRun) Request() *proto.ReadShardRequest {
	return &proto.ReadShardRequest{
		ExtentId: r.ExtentID, ShardNumber: uint32(r.Number), FirstCell: uint32(r.First), Cells: uint32(r.Cells), CellsAhead: uint32(r.Ahead),
	}
}

// Verify compares the cells with their checksums. Error: ErrChecksum.
func (r ShardRun) Verify(checksums []uint32, buf []byte) error {
	if len(checksums) != r.Cells {
		return fmt.Errorf("%d checksums for %d cells: %w", len(checksums), r.Cells, ErrChecksum)
	}
	for i, sum := range checksums {
		number := r.First + i
		if CellChecksum(r.ExtentID, uint32(r.Number), uint32(number), r.Cell(buf, i)) != sum {
			return fmt.Errorf("cell %d: %w", number, ErrChecksum)
		}
	}
	return nil
}
