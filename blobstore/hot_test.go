package blobstore

import (
	"testing"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

func BenchmarkHot(b *testing.B)    { alloctest.Bench(b, hotFunctions) }
func TestAllocations(t *testing.T) { alloctest.Check(t, hotFunctions) }

// hotFunctions are those that run for each stripe or cell.
func hotFunctions(t testing.TB) []alloctest.Function {
	l := layout.Layout{Data: 3, Parity: 2, Cell: 256 << 10, Size: 1 << 30}
	st := newStripe(buffer.NewPool(64<<20).Overdraw(stripeMemory(l)), make(chan struct{}, 1))
	st.filled = l.StripeBytes()
	var code layout.Erasure
	hashes, err := resumeHashes(Progress{})
	if err != nil {
		t.Fatal(err)
	}
	disk := openTestDisk(t, testDiskConfig(t.TempDir()))
	shard := disktest.NewShard(1, 256<<10, 8<<20)
	if _, err := disktest.Write(disk, shard); err != nil {
		t.Fatal(err)
	}
	run := layout.ShardRun{ExtentID: shard.Header.GetExtentId(), Layout: shard.Layout, Number: 1, First: 2, Cells: 4}
	buf := make([]byte, run.Bytes())
	sum := uint32(0)
	return []alloctest.Function{
		{Name: "encode a stripe", Allocs: 2, Call: func() {
			if _, err := st.encode(l, &code); err != nil {
				t.Fatal(err)
			}
		}},
		{Name: "hash a stripe", Allocs: 0, Call: func() { hashes.write(st.buf.Data[:st.filled]) }},
		{Name: "checksum a cell", Allocs: 1, Call: func() { sum += layout.CellChecksum(run.ExtentID, 1, 2, buf[:256<<10]) }},
		{Name: "read a run of cells", Allocs: 4, Call: func() {
			checksums, data, err := disk.ReadCells(run.Request(), buf)
			if err == nil {
				err = run.Verify(checksums, data)
			}
			if err != nil {
				t.Fatal(err)
			}
		}},
	}
}
