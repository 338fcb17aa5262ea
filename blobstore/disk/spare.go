package disk

import (
	"iter"
	"math"
	"time"
)

// Caches fill the spare room of disks. To everybody who plans, that room must look free: otherwise a cache would have
// pushes refused, repairs put off and history evicted.
//
// The invariant is that what Disk.Space calls free can be written at once. So it includes what the caches on the disk
// can give up, and RequireSpace, which precedes every write, has them do that when the file system is short. That is
// rare, since a cache leaves half of the room, and shrinks by itself as the disk fills up.
//
// A quota refuses writes although the file system reports room. The caches may be the cause, so they give up half of
// their bytes at each such refusal, and grow back only slowly. The pool of a thin volume gets those bytes back only if
// the file system discards them.

const (
	// maxHalvedFiles bounds what a refused writer deletes. A cache deletes the rest when it learns of its ceiling.
	maxHalvedFiles = 256
	// regrowthBytes is how much that ceiling rises in a minute.
	regrowthBytes = 64 << 20
)

// cacheCeiling is half of what the caches had when the disk was last found exhausted.
type cacheCeiling struct {
	bytes uint64
	set   time.Time
}

// Cache is a set of files that may be deleted at any time.
type Cache interface {
	// SpareBytes returns how much GiveWay can free. It does not ask the disk.
	SpareBytes() uint64
	// GiveWay deletes a file, and reports whether it could.
	GiveWay() bool
}

// SetCaches tells the disks of the cache in each folder. It must come before they are used.
func (s *Disks) SetCaches(caches map[*Disk]Cache) {
	for _, d := range s.All {
		d.caches = caches
	}
}

// cachesInPool returns the caches that take from the disk's free space, which several folders may share.
func (d *Disk) cachesInPool() iter.Seq[Cache] {
	return func(yield func(Cache) bool) {
		for other, cache := range d.caches {
			if other.Retired() == nil && other.volume.Load().pool == d.volume.Load().pool && !yield(cache) {
				return
			}
		}
	}
}

// cachedBytes returns the bytes that caches would give up for shards on the disk.
func (d *Disk) cachedBytes() (bytes uint64) {
	for cache := range d.cachesInPool() {
		bytes += cache.SpareBytes()
	}
	return bytes
}

// makeRoom has caches give way until so many bytes fit, if they can, and returns what room then does. It frees endRoom
// more, for the writers that have just been told that their bytes fit.
func (d *Disk) makeRoom(bytes int) (free, reserve uint64, err error) {
	free, reserve, err = d.room()
	if d.shortage.Load() != nil { // It is not bytes that are missing.
		return free, reserve, err
	}
	for cache := range d.cachesInPool() {
		for err == nil && free <= uint64(bytes)+d.endRoom && cache.GiveWay() {
			free, reserve, err = d.room()
		}
	}
	return free, reserve, err
}

// halveCaches is for a disk that is exhausted. Writers that are refused at the same moment count once.
func (d *Disk) halveCaches() {
	if !d.halving.TryLock() {
		return
	}
	defer d.halving.Unlock()
	d.ceiling.Store(&cacheCeiling{d.cachedBytes() / 2, time.Now()})
	for cache := range d.cachesInPool() {
		half := cache.SpareBytes() / 2
		for range maxHalvedFiles {
			if cache.SpareBytes() <= half || !cache.GiveWay() {
				break
			}
		}
	}
}

// CacheCeiling returns how large the disk's cache may be, however much room the file system reports.
func (d *Disk) CacheCeiling() uint64 {
	ceiling := d.ceiling.Load()
	if ceiling == nil {
		return math.MaxUint64
	}
	return ceiling.bytes + uint64(time.Since(ceiling.set)/time.Minute)*regrowthBytes
}

// NoteRefusal is for a failed write of anything but a shard, such as a cached piece or the space that is held for
// Raft's log. Whichever meets a quota first has the caches shrink for all.
func (d *Disk) NoteRefusal(err error) {
	if !isOutOfSpace(err) {
		return
	}
	if free, _, err := d.Calls.Space(d.dir); err == nil && free > endRoomBytes {
		d.halveCaches()
	}
}
