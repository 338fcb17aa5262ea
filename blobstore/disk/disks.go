package disk

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/proto"
)

// Disks are the folders with this node's shards, each on a disk of its own. A disk that fails is out of service until it works again.
// An extent has at most one shard on a node, so losing a disk costs it no more than that. Safe for concurrent use.
type Disks struct {
	// All are the folders, in the order of the configuration.
	All    []*Disk
	logger zerolog.Logger

	knownMu sync.Mutex
	// known is the content of disksFile.
	known map[string]string
}

// OpenAll opens Config.Dir and Config.MoreDirs for a node. It fails without the first folder. Others that can't be opened are
// out of service, and the node runs without them. Error: ErrDisk.
func OpenAll(cfg Config, node string) (*Disks, error) {
	folders := 1 + len(cfg.MoreDirs)
	cfg.CapacityBytes /= uint64(folders)
	cfg.MaxOpenShards = max(1, cfg.MaxOpenShards/folders)
	first := newDisk(cfg, diskClaim{Node: node})
	err := first.attach()
	if errors.Is(err, errDamagedClaim) { // The node's own data folder has it, so it is nobody else's.
		err = first.claimAs(newDiskID())
	}
	if errors.Is(err, errForeignDisk) {
		first.retire(err)
	} else if err != nil {
		return nil, err
	}
	s := &Disks{All: []*Disk{first}, logger: cfg.Logger}
	if folders == 1 {
		return s, nil
	}
	if s.known, err = loadKnownDisks(first.dir, cfg.MoreDirs); err != nil {
		return nil, err
	}
	cfg.StateBytes = nil
	var opening sync.WaitGroup
	for _, dir := range cfg.MoreDirs {
		cfg.Dir = dir
		d := newDisk(cfg, diskClaim{ID: s.known[dir], Node: node})
		d.nodeWriters = first.nodeWriters
		s.All = append(s.All, d)
		opening.Go(func() {
			if err := callInTime(&d.writes, d.attach); err != nil {
				d.retire(err)
			}
		})
	}
	opening.Wait()
	if err := s.saveKnown(); err != nil {
		return nil, err
	}
	return s, nil
}

// Serving returns the disks that are in service.
func (s *Disks) Serving() []*Disk {
	return slices.DeleteFunc(slices.Clone(s.All), func(d *Disk) bool { return d.Retired() != nil })
}

// InDoubt reports whether a disk fails whose shards don't count as missing yet.
func (s *Disks) InDoubt() bool { return slices.ContainsFunc(s.All, (*Disk).isInDoubt) }

// HideShards reports whether a disk can't be read now whose shards don't count as missing yet.
func (s *Disks) HideShards() bool {
	return slices.ContainsFunc(s.All, func(d *Disk) bool {
		if d.writtenOff.Load() {
			return false
		}
		_, _, _, err := d.measureInTime() // That notices a disk that is gone long before a probe does.
		return err != nil || d.unreadable.Load()
	})
}

// Create begins a new shard on the disk that has an old file of it, or otherwise by rendezvous hashing, weighted by free space, so that disks
// fill evenly. If that disk fails or is full, it tries the next one. Errors are those of Disk.Create.
func (s *Disks) Create(header *proto.ShardHeader) (*ShardWriter, error) {
	h, err := layout.NewShardHeader(header)
	if err != nil {
		return nil, fmt.Errorf("create shard: %w", err)
	}
	refused := fmt.Errorf("create shard %s: all disks of this node are out of service: %w", h.ID, ErrDisk)
	for _, d := range s.ranked(h.ID) {
		w, err := d.Create(header)
		if err == nil {
			w.named = func() { s.dropOthers(h.ID, d) }
			return w, nil
		}
		if refused = err; !errors.Is(err, layout.ErrNoSpace) && !errors.Is(err, ErrDisk) {
			break
		}
	}
	return nil, refused
}

// ranked returns the disks in service, the best one for a new shard first.
func (s *Disks) ranked(id layout.ShardID) []*Disk {
	serving := s.Serving()
	if len(serving) < 2 {
		return serving
	}
	serving = slices.DeleteFunc(serving, (*Disk).isSilent)
	scores := make(map[*Disk]float64, len(serving))
	for _, d := range serving {
		free, _, err := d.Space()
		switch {
		case d.has(id):
			scores[d] = math.Inf(1)
		case err == nil && free > 0:
			scores[d] = layout.Rendezvous(layout.NodeInfo{ID: d.volume.Load().claim.ID, CapacityBytes: free}, string(id.Extent[:]))
		}
	}
	slices.SortStableFunc(serving, func(a, b *Disk) int {
		switch {
		case scores[a] > scores[b]:
			return -1
		case scores[a] < scores[b]:
			return 1
		}
		return 0
	})
	return serving
}

// Renew gives a shard's file a new identity, as if it had just been written. Errors: ErrShardUnknown, ErrDisk.
func (s *Disks) Renew(id layout.ShardID) error {
	for _, d := range s.Serving() {
		if d.has(id) {
			return d.renew(id)
		}
	}
	return fmt.Errorf("renew shard %s: %w", id, ErrShardUnknown)
}

// dropOthers deletes files on other disks of a shard that was just written. They were damaged, or the shard would not have been
// written again.
func (s *Disks) dropOthers(id layout.ShardID, written *Disk) {
	for _, d := range s.Serving() {
		if !d.hasTwinOf(written, id) {
			continue
		}
		if err := d.Use(func() error { return d.remove(id) }); err != nil && !errors.Is(err, ErrShardUnknown) {
			s.logger.Warn().Err(err).Msg("cannot delete the old file of a shard; the sweep will try again")
		}
	}
}

// DropDamagedTwins deletes a shard's damaged files if a later disk has a sound one, which they would hide. wait is that of Verify.
func (s *Disks) DropDamagedTwins(id layout.ShardID, wait func(bytes int) error) {
	for _, d := range s.Serving() {
		if !s.HasBefore(d, id) {
			continue
		}
		if _, err := d.Verify(id, wait); err == nil && d.renew(id) == nil {
			s.dropOthers(id, d)
			return
		}
	}
}

// HasBefore reports whether a disk that is asked before d has the shard as well, so that nobody reads the file on d.
func (s *Disks) HasBefore(d *Disk, id layout.ShardID) bool {
	for _, other := range s.Serving() {
		if other == d {
			return false
		}
		if other.hasTwinOf(d, id) {
			return true
		}
	}
	return false
}

// hasTwinOf reports whether the disk has another file of a shard than other has. One disk that is mounted at two folders does not.
func (d *Disk) hasTwinOf(other *Disk, id layout.ShardID) bool {
	if d == other || !d.has(id) {
		return false
	}
	isTwin, _ := d.Get(func() (bool, error) { // In doubt it is none, so nothing is deleted.
		own, err := d.Identify(id)
		theirs, _ := other.Identify(id) // A missing file has no inode.
		return err == nil && own.inode != theirs.inode, nil
	})
	return isTwin
}

// OthersHave reports whether a disk in service other than d has the shard.
func (s *Disks) OthersHave(d *Disk, id layout.ShardID) bool {
	return slices.ContainsFunc(s.Serving(), func(other *Disk) bool { return other != d && other.has(id) })
}

// Has reports whether there is a file for the shard on a disk in service. The file may be damaged.
func (s *Disks) Has(extentID []byte, shardNumber uint32) bool {
	return slices.ContainsFunc(s.Serving(), func(d *Disk) bool { return d.Has(extentID, shardNumber) })
}

// Lacks reports whether no disk in service has a shard. It fails with ErrBusy if one that might have it hangs or is in doubt.
func (s *Disks) Lacks(extentID []byte, shardNumber uint32) (bool, error) {
	id, err := layout.NewShardID(extentID, shardNumber)
	if err != nil {
		return false, err
	}
	for _, d := range s.Serving() {
		if found, err := d.Get(func() (bool, error) { return d.stat(id) == nil, nil }); found || err != nil {
			return false, err
		}
	}
	if s.InDoubt() {
		return false, errInDoubt
	}
	return true, nil
}

// SyncName makes the name of a shard durable on the disks that have it. If a process ends between the last two steps of Commit, it leaves
// a whole shard whose name a power failure can still undo. Errors: ErrDisk, ErrInvalid.
func (s *Disks) SyncName(extentID []byte, shardNumber uint32) error {
	id, err := layout.NewShardID(extentID, shardNumber)
	if err != nil {
		return fmt.Errorf("sync folder of shard: %w", err)
	}
	var silence error
	synced := false
	for _, d := range s.Serving() {
		switch err := d.lookUp(id); {
		case errors.Is(err, outside.ErrSilent):
			silence = fmt.Errorf("sync folder of shard %s: %s %w: %w", id, d.dir, err, ErrDisk)
		case err == nil:
			if err := d.syncName(id); err != nil {
				return err
			}
			synced = true
		}
	}
	if synced {
		return nil
	}
	return silence
}

// Forget closes the open file of a shard, so that the next read opens the current one.
func (s *Disks) Forget(id layout.ShardID) {
	for _, d := range s.All {
		d.open.forget(id)
	}
}

// Close closes all disks.
func (s *Disks) Close() error {
	var errs []error
	for _, d := range s.All {
		errs = append(errs, d.Close())
	}
	return errors.Join(errs...)
}
