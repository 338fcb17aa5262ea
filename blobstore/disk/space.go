package disk

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/consensus/util/outside"
)

// This file measures the space of disks, and divides what is left among the shards that are being written.

const (
	// A writer is promised at least minPromiseBytes, whatever others were promised, since most of them write far less. An extent
	// of ampleExtentBytes needs no bound.
	minPromiseBytes  = 1 << 20
	ampleExtentBytes = 1 << 30
)

// Space returns the bytes free for new shards, without the reserve and endRoomBytes, and the capacity. What caches take
// counts as free. While the disk rests after an error, nothing is free. Error: ErrDisk.
func (d *Disk) Space() (free, capacity uint64, err error) {
	free, total, reserve, err := d.measureInTime()
	if err != nil {
		return 0, 0, fmt.Errorf("read free disk space: %w", err)
	}
	free -= min(free, reserve)
	capacity = total - min(total, reserve)
	if d.capacityBytes > 0 {
		capacity = d.capacityBytes
	}
	if d.resting() {
		free = 0
	}
	return min(free-min(free, d.endRoom), capacity), capacity, nil
}

// RequireSpace fails with ErrNoSpace if that many more bytes would use up the reserve even after caches have given way,
// and with ErrDisk without inodes. Writers call it before every write: it costs next to nothing, and others write to
// the file system as well.
func (d *Disk) RequireSpace(bytes int) error {
	free, reserve, err := d.makeRoom(bytes)
	if err != nil {
		return err
	}
	if err := loadError(&d.shortage); err != nil {
		return err
	}
	if free <= uint64(bytes) {
		return fmt.Errorf("%d bytes are free besides the reserve of %d: %w", free, reserve, layout.ErrNoSpace)
	}
	return nil
}

// CacheRoom returns the bytes free besides the reserve, for files that give way to shards. It fails while the disk accepts no shards.
func (d *Disk) CacheRoom() (uint64, error) {
	if err := d.restError(); err != nil {
		return 0, err
	}
	free, _, err := d.room()
	return free, err
}

// room returns the file system's free bytes without the reserve, and the reserve.
func (d *Disk) room() (free, reserve uint64, err error) {
	free, _, reserve, err = d.measure()
	return free - min(free, reserve), reserve, err
}

// measure returns the file system's free bytes, its size, and the reserve.
func (d *Disk) measure() (free, total, reserve uint64, err error) {
	d.beforeLookup()
	free, total, err = d.Calls.Space(d.dir)
	switch {
	case errors.Is(err, layout.DiskOutOfInodes):
		d.shortage.Store(&errNoInodes)
	case err != nil:
		return 0, 0, 0, d.fault(err)
	case total == linux.Unbounded && d.capacityBytes == 0:
		d.shortage.Store(&errNoSize)
		free, total = 0, 0
	default:
		d.shortage.Store(nil)
	}
	var state uint64
	if d.stateBytes != nil {
		state = d.stateBytes()
	}
	return free, total, Reserve(total, d.reserveBytes, state), nil
}

// reservedInodes are kept for other files, such as those of the log and the state. File systems that create inodes on demand report
// none at all, or more than that.
const reservedInodes = 1024

// fileSystemSpace returns the bytes that are free on a folder's file system, and its size. Without inodes it fails, but still has the size.
func fileSystemSpace(dir string) (free, total uint64, err error) {
	usage, err := linux.Measure(dir)
	if usage.Inodes > 0 && usage.FreeInodes <= reservedInodes {
		return 0, usage.Bytes, layout.DiskOutOfInodes
	}
	return usage.FreeBytes, usage.Bytes, err
}

// measureWithCaches is measure with what caches would give up among the free bytes.
func (d *Disk) measureWithCaches() (free, total, reserve uint64, err error) {
	free, total, reserve, err = d.measure()
	return free + min(d.cachedBytes(), total-min(total, free)), total, reserve, err
}

// measureInTime is measureWithCaches for heartbeats, which must not wait for a file server.
func (d *Disk) measureInTime() (free, total, reserve uint64, err error) {
	sizes, err := d.fileSystem.Get(func() (sizes [3]uint64, err error) {
		sizes[0], sizes[1], sizes[2], err = d.measureWithCaches()
		return sizes, err
	})
	if errors.Is(err, outside.ErrSilent) {
		err = fmt.Errorf("%s %w: %w", d.dir, err, ErrDisk)
	}
	return sizes[0], sizes[1], sizes[2], err
}

// isSilent reports whether any call to the disk would hang.
func (d *Disk) isSilent() bool {
	_, _, _, err := d.measureInTime()
	return errors.Is(err, outside.ErrSilent)
}

// Promise returns how large a shard of unknown size may become, or 0 if any fits. The writer ends its extent there, since the bytes
// of a push are gone once they are sent, and can't be placed again if the disks fill up under it. Errors: ErrNoSpace, ErrDisk.
func (w *ShardWriter) Promise() (uint64, error) {
	d := w.disk
	free, _, reserve, err := d.measureWithCaches()
	if err != nil {
		return 0, err
	}
	free -= min(free, reserve)
	if free <= d.endRoom {
		return 0, fmt.Errorf("create shard %s: %d bytes are free besides the reserve of %d: %w", w.header.ID, free, reserve, layout.ErrNoSpace)
	}
	ample := ampleExtentBytes / int64(w.header.DataShards())
	share := (int64(free) - d.promised.Load()) / int64(len(d.writers)+1)
	w.promised = min(max(share, minPromiseBytes), ample)
	d.promised.Add(w.promised)
	if w.promised == ample {
		return 0, nil
	}
	return uint64(w.promised), nil
}

// redeem takes bytes off the writer's promise.
func (w *ShardWriter) redeem(bytes int64) {
	bytes = min(bytes, w.promised)
	w.promised -= bytes
	w.disk.promised.Add(-bytes)
}

// Space returns the sum of Disk.Space over all disks in service. One that can't tell counts as full. Folders on one file system, or in one
// pool of ZFS, share its space, unless the operator has set the capacity.
func (s *Disks) Space() (free, capacity uint64) {
	var counted []*volume
	for _, d := range s.Serving() {
		f, c, err := d.Space()
		if err != nil { // Watch tells of that once.
			continue
		}
		own := d.volume.Load()
		switch {
		case d.capacityBytes > 0 || !slices.ContainsFunc(counted, func(other *volume) bool { return other.pool == own.pool }):
			free, capacity = free+f, capacity+c
		case strings.HasPrefix(own.pool, zfsPool) && !slices.ContainsFunc(counted, func(other *volume) bool { return other.device == own.device }):
			capacity += c - min(c, f) // The capacity of a dataset lacks what the others hold.
		}
		counted = append(counted, own)
	}
	return free, capacity
}

// Overdrawn returns how many bytes have to be deleted from a disk before one has space for shards.
func (s *Disks) Overdrawn() uint64 {
	least := uint64(math.MaxInt64 / 2) // Deleting does not help a node without a working disk.
	for _, d := range s.Serving() {
		if free, _, reserve, err := d.measureInTime(); err == nil && !d.resting() {
			least = min(least, reserve+d.endRoom-min(free, reserve+d.endRoom))
		}
	}
	return least
}

// Writing returns the bytes of the shards that are being written.
func (s *Disks) Writing() (bytes uint64) {
	for _, d := range s.Serving() {
		bytes += uint64(d.writing.Load())
	}
	return bytes
}
