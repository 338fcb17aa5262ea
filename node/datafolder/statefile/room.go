package statefile

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// A copy of the state leaves 1/marginShare of the base reserve free for the writes meanwhile, and at least minMarginBytes.
	marginShare    = 4
	minMarginBytes = 8 << 20
	// The entries that Raft's log keeps for absent nodes take at most 1/logShare of the base reserve.
	logShare = 16
	// Beyond smallLogBytes they also take no more than the state, which would be quicker to send.
	smallLogBytes = 64 << 20
)

// Room divides the free space of the first data folder. It is safe for concurrent use.
type Room struct {
	Machine Machine
	// Dir is the data folder, and ReserveBytes the operator's setting.
	Dir          string
	ReserveBytes uint64
	// Space returns the free and all bytes of a folder's file system.
	Space func(dir string) (free, total uint64, err error)

	// copied is the size of the copy that a compaction is writing.
	copied atomic.Uint64
}

// StateBytes returns what the default reserve must hold for a copy of the state. The part that a compaction has written does not
// count again: the disk would look full, and history would be evicted.
func (r *Room) StateBytes() uint64 {
	file := r.Machine.Size().FileBytes
	return file - min(file, r.copied.Load())
}

// BorrowedBytes returns the part of a compaction's copy that counts as used, since the operator's reserve does not shrink for it.
func (r *Room) BorrowedBytes() uint64 {
	if r.ReserveBytes == 0 {
		return 0
	}
	return r.copied.Load()
}

// besidePushes is forCopy for a copy that must leave pushes as much as the base reserve. The default reserve holds a copy, so that
// takes none of their room.
func (r *Room) besidePushes(bytes uint64) (free, needed uint64) {
	free, needed = r.forCopy(bytes)
	if _, total, err := r.Space(r.Dir); err == nil && r.ReserveBytes > 0 {
		needed = max(needed, bytes+r.ReserveBytes+disk.Reserve(total, 0, 0))
	}
	return free, needed
}

// SpareBytes returns the free space beside the reserve.
func (r *Room) SpareBytes() (uint64, error) {
	free, total, err := r.Space(r.Dir)
	reserve := disk.Reserve(total, r.ReserveBytes, r.StateBytes())
	return free - min(free, reserve), err
}

// LogBytes returns how many bytes of entries Raft's log keeps for nodes that are away.
func (r *Room) LogBytes() uint64 {
	_, base := r.measure()
	return min(base/logShare, max(smallLogBytes, r.Machine.Size().FileBytes))
}

// measure returns the free space, and the base reserve: the default beside a small state, or the operator's if that is less.
// Both are 0 if the disk can't be read, which those who write to it report.
func (r *Room) measure() (free, base uint64) {
	free, total, err := r.Space(r.Dir)
	if err != nil {
		return 0, 0
	}
	return free, min(disk.Reserve(total, 0, 0), disk.Reserve(total, r.ReserveBytes, 0))
}

// forCopy returns the free space, and how much is needed to write so many bytes of a copy.
func (r *Room) forCopy(bytes uint64) (free, needed uint64) {
	free, base := r.measure()
	return free, bytes + max(base/marginShare, minMarginBytes)
}

// checkCopy notes the size of a compaction's copy, and fails if it must not grow any more.
func (r *Room) checkCopy() error {
	r.copied.Store(bytesBeside(Path(r.Dir)))
	if free, needed := r.forCopy(0); free < needed {
		return fmt.Errorf("the disk of %s has no room for a copy of the state beside the %s that must stay free: free space there",
			r.Dir, policy.FormatBytes(needed))
	}
	return nil
}

// CheckTransfer fails if a state that arrives must not grow any more. A node is of no use without it, so it leaves only the least margin.
func (r *Room) CheckTransfer() error {
	if free, _, err := r.Space(r.Dir); err == nil && free < minMarginBytes {
		return fmt.Errorf("the disk of %s has no room for the leader's state: free space there; 'atoll status' says how much", r.Dir)
	}
	return nil
}

// bytesBeside adds up the other files in a file's folder, as far as they can be read.
func bytesBeside(path string) (bytes uint64) {
	entries, _ := os.ReadDir(filepath.Dir(path))
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && entry.Name() != filepath.Base(path) {
			bytes += uint64(info.Size())
		}
	}
	return bytes
}
