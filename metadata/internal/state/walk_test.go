package state

import (
	"errors"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestBacklogIsBounded(t *testing.T) {
	d := open(t, t.TempDir())
	w := d.beginWalk()
	large := &proto.StateRecord{Sealed: make([]byte, 1<<20)}
	for range maxBacklogBytes >> 20 {
		d.backlogs.add(recordWrite{record: large})
	}
	if err := w.step(nil); !errors.Is(err, errWalkTooSlow) || d.backlogs.ifAny() != nil {
		t.Errorf("error is %v", err)
	}
	noError(t, d.Verify(t.Context(), 0))
}

// TestMapGrowsUnderAStalledTransfer passes the size of the initial map several times, while a receiver takes nothing and checks run.
func TestMapGrowsUnderAStalledTransfer(t *testing.T) {
	defer func(usual int) { mapBytes = usual }(mapBytes)
	mapBytes = 1 << 20
	d := open(t, t.TempDir())
	d.SliceRecords = 10
	applyUpTo(t, d, 50)
	stall := sync.OnceFunc(func() {
		for range 6 {
			checked := make(chan error)
			go func() { checked <- d.Verify(t.Context(), 0) }()
			applyUpTo(t, d, d.at.LogIndex+300)
			noError(t, errors.Join(d.Sync(), <-checked))
		}
	})
	copied, err := d.newCopy(CopyOptions{})
	noError(t, err)
	defer copied.Discard()
	noError(t, d.eachSlice(t.Context(), func(slice *proto.StateSlice) error {
		stall()
		return copied.add(slice)
	}))
	if size := d.fileBytes(); size < 4<<20 || copied.at != d.at {
		t.Errorf("the state has %d bytes and is at %v, and its copy at %v", size, d.at, copied.at)
	}
}

func TestCompactionPacksOldRecords(t *testing.T) {
	d := open(t, t.TempDir())
	applyUpTo(t, d, 50)
	update(t, d, func(tx *Tx) error { return tx.BeginLevel(packedLevel) })
	want := dump(t, d)
	unpackedBefore := d.liveSize.Load().unpackedBytes
	noError(t, d.Compact(t.Context(), nil))
	if dump(t, d) != want || unpackedBefore == 0 || d.liveSize.Load().unpackedBytes > 0 {
		t.Errorf("%d bytes were unpacked, and now the size is %+v", unpackedBefore, d.liveSize.Load())
	}
}
