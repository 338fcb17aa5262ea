// Package disktest has shards and folders for tests of disks, and of all that works with them.
package disktest

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/proto"
)

// Shard is one shard with its bytes.
type Shard struct {
	Header *proto.ShardHeader
	Layout layout.Layout
	Data   []byte
	Sums   []uint32
}

// ExtentID returns an extent id that begins with the byte given.
func ExtentID(first byte) []byte {
	return append([]byte{first}, "fifteen bytes.."...)
}

// NewShard makes up a shard of an extent of extentBytes that is mirrored
// in cells of cellBytes.
func NewShard(extent byte, cellBytes, extentBytes int) *Shard {
	l := layout.Layout{Data: 1, Parity: 1, Cell: cellBytes, Size: uint64(extentBytes)}
	s := &Shard{
		Header: &proto.ShardHeader{
			ExtentId:    ExtentID(extent),
			ShardNumber: 1,
			Layout:      &proto.Layout{DataShards: 1, ParityShards: 1, CellBytes: uint32(cellBytes)},
		},
		Layout: l,
		Data:   make([]byte, l.ShardBytes()),
	}
	random := rand.NewChaCha8([32]byte{extent})
	_, _ = random.Read(s.Data)
	for cell := range l.Stripes() {
		s.Sums = append(s.Sums, layout.CellChecksum(s.Header.GetExtentId(), 1, uint32(cell), s.Cells(cell, 1)))
	}
	return s
}

// Cells returns the bytes of a run of cells.
func (s *Shard) Cells(first, cells int) []byte {
	return s.Data[s.Layout.CellOffset(first):][:s.Layout.CellsBytes(first, cells)]
}

// Trailer is what a writer says in the end.
func (s *Shard) Trailer() *proto.ShardTrailer {
	return &proto.ShardTrailer{ExtentSize: s.Layout.Size, CellChecksums: s.Sums}
}

// ID names the shard.
func (s *Shard) ID() layout.ShardID {
	return layout.ShardID{Extent: [layout.ExtentIDBytes]byte(s.Header.GetExtentId()), Number: s.Header.GetShardNumber()}
}

// Writer is a disk's writer of one shard. Disks have types of their own for it, and this package is for their tests, too.
type Writer interface {
	Write(pieces ...[]byte) error
	Commit(trailer *proto.ShardTrailer) (fileBytes uint64, err error)
	Abort()
}

// Write stores a shard on a disk, a megabyte at a time.
func Write[W Writer](disk interface {
	Create(header *proto.ShardHeader) (W, error)
}, s *Shard) (fileBytes uint64, err error) {
	w, err := disk.Create(s.Header)
	if err != nil {
		return 0, err
	}
	defer w.Abort()
	for piece := range slices.Chunk(s.Data, 1<<20) {
		if err := w.Write(piece); err != nil {
			return 0, err
		}
	}
	return w.Commit(s.Trailer())
}

// Check reads a run of cells from a disk and compares them with what was written.
func (s *Shard) Check(disk interface {
	ReadCells(request *proto.ReadShardRequest, buf []byte) (checksums []uint32, data []byte, err error)
}, first, cells int) error {
	sums, data, err := disk.ReadCells(&proto.ReadShardRequest{
		ExtentId: s.Header.GetExtentId(), ShardNumber: s.Header.GetShardNumber(), FirstCell: uint32(first), Cells: uint32(cells),
	}, make([]byte, cells*s.Layout.Cell))
	if err != nil {
		return err
	}
	if !bytes.Equal(data, s.Cells(first, cells)) || !slices.Equal(sums, s.Sums[first:first+cells]) {
		return fmt.Errorf("cells %d+%d of %s differ", first, cells, s.ID())
	}
	return nil
}

// Unfinished is the folder of the shards that are being written.
const Unfinished = "tmp"

// Path returns where a disk has a shard, from its folder on.
func Path(id layout.ShardID) string {
	return filepath.Join(fmt.Sprintf("%02x", id.Extent[0]), id.String())
}

// Files returns the shards' files in a disk's folder, and those unfinished.
func Files(t testing.TB, dir string) (shards, unfinished []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || path == filepath.Join(dir, Unfinished, "probe") {
			return err
		}
		if filepath.Dir(path) == filepath.Join(dir, Unfinished) {
			unfinished = append(unfinished, entry.Name())
		} else {
			shards = append(shards, entry.Name())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return shards, unfinished
}

// WaitFor waits until a condition holds, or fails the test.
func WaitFor(t testing.TB, what string, holds func() bool) {
	t.Helper()
	waittest.For(t, 20*time.Second, what, holds)
}
