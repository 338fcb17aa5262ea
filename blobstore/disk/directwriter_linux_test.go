package disk

import (
	"errors"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// writeInPieces stores a shard by writes of so many bytes.
func writeInPieces(d *Disk, s *disktest.Shard, pieceBytes int) error {
	return writeAtPace(d, s, pieceBytes, func() {})
}

// writeAtPace is writeInPieces with a pause before each piece.
func writeAtPace(d *Disk, s *disktest.Shard, pieceBytes int, pause func()) error {
	w, err := d.Create(s.Header)
	if err != nil {
		return err
	}
	defer w.Abort()
	for piece := range slices.Chunk(s.Data, pieceBytes) {
		pause()
		if err := w.Write(piece); err != nil {
			return err
		}
	}
	_, err = w.Commit(s.Trailer())
	return err
}

func isDirect(file *os.File) bool {
	flags, err := unix.FcntlInt(file.Fd(), unix.F_GETFL, 0)
	return err == nil && flags&unix.O_DIRECT != 0
}

// The shard has a head of 4 blocks, 20 blocks more and a tail. A block's bytes arrive in 40 ms.
func TestDirectWrites(t *testing.T) {
	const blockBytes, pieceBytes, pieceTime = 16 << 10, 4 << 10, 10 * time.Millisecond
	for name, test := range map[string]struct {
		// blockTime is what a direct write takes. The third one writes half of its bytes and then fails with fault, if that is set.
		blockTime time.Duration
		fault     error
		// others are the node's other writers, and more come with the third direct write.
		others, more int32
		least, most  int
		want         error
	}{
		"a disk that keeps up":       {blockTime: 30 * time.Millisecond, least: 20, most: 20},
		"a disk that is the limit":   {blockTime: 400 * time.Millisecond, least: 2, most: 3},
		"a file system that refuses": {fault: syscall.EINVAL, least: 3, most: 3},
		"a disk that fails":          {fault: syscall.EIO, least: 3, most: 3, want: ErrDisk},
		"a disk that is exhausted":   {fault: syscall.ENOSPC, least: 3, most: 3, want: layout.DiskExhausted},
		"almost a crowd":             {others: crowdWriters - 1, least: 20, most: 20},
		"a crowd":                    {others: crowdWriters},
		"a crowd that comes later":   {more: crowdWriters, least: 3, most: 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := openOnDisk(t)
				d.cachedHead, d.directBlock = 4*blockBytes, blockBytes
				direct := 0
				d.Calls.Write = func(file *os.File, pieces [][]byte) error {
					if !isDirect(file) {
						return writeVector(file, pieces)
					}
					if direct++; direct == 3 {
						d.nodeWriters.Add(test.more)
					}
					if direct == 3 && test.fault != nil {
						return errors.Join(writeVector(file, [][]byte{pieces[0][:blockBytes/2]}), test.fault)
					}
					return errors.Join(loop.Sleep(t.Context(), test.blockTime), writeVector(file, pieces))
				}
				s := disktest.NewShard(1, pieceBytes, 24*blockBytes+5000)
				d.nodeWriters.Add(test.others)
				err := writeAtPace(d, s, pieceBytes, func() { _ = loop.Sleep(t.Context(), pieceTime) }) // The context outlives it.
				if left := d.nodeWriters.Add(-test.others - test.more); left != 0 {
					t.Errorf("%d writers have kept their place", left)
				}
				if !errors.Is(err, test.want) || direct < test.least || direct > test.most {
					t.Fatalf("%d direct writes, want %d to %d; got %v, want %v", direct, test.least, test.most, err, test.want)
				}
				shards, unfinished := disktest.Files(t, d.dir)
				if len(unfinished) > 0 || (len(shards) == 1) != (err == nil) {
					t.Fatalf("the disk has the shards %v, and the unfinished ones %v", shards, unfinished)
				}
				if err == nil {
					err = s.Check(d, 0, s.Layout.Stripes())
				}
				if !errors.Is(err, test.want) {
					t.Error(err)
				}
			})
		})
	}
}
