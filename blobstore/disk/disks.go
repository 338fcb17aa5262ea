package disk

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/durable"
	"github.com/atollregistry/atoll/consensus/linux"
	"github.com/atollregistry/atoll/consensus/outside"
	"github.com/atollregistry/atoll/proto"
)

// disksFile, in the first folder, records which disk belongs to each of the other folders.
const disksFile = "disks.json"

// openPatience is what one of the other folders gets to be opened. Its drive may have to spin up.
const openPatience = 30 * time.Second

// Disks are the folders with this node's shards, each on a disk of its own. A disk that fails is taken out of service, and its shards
// are rebuilt. An extent has at most one shard on a node, so losing a disk costs it no more than that. Safe for concurrent
// use.
type Disks struct {
	// All are the folders that were opened, in the order of the configuration.
	All []*Disk
	// missing are those that could not be opened.
	missing []DiskStatus
	logger  zerolog.Logger
}

// DiskStatus is one of the node's folders for shards.
type DiskStatus struct {
	Dir string
	// FreeBytes is the room for new shards, CapacityBytes the room for all.
	FreeBytes, CapacityBytes uint64
	// Fault is why the disk is out of service, empty if it is in service.
	Fault string
}

// OpenAll opens Config.Dir and Config.MoreDirs for a node. It fails without the first folder. Others that can't be opened are
// out of service, and the node runs without them. Error: ErrDisk.
func OpenAll(cfg Config, node string) (*Disks, error) {
	more := cfg.MoreDirs
	folders := 1 + len(more)
	cfg.MoreDirs = nil
	cfg.CapacityBytes /= uint64(folders)
	cfg.MaxOpenShards = max(1, cfg.MaxOpenShards/folders)
	first, err := openClaimed(cfg, node, "")
	if err != nil {
		return nil, err
	}
	s := &Disks{All: []*Disk{first}, logger: cfg.Logger}
	if len(more) == 0 {
		return s, nil
	}
	known, err := loadKnownDisks(first.dir)
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	cfg.StateBytes = nil
	opened, faults := openFurther(cfg, more, node, known)
	for i, dir := range more {
		d, err := opened[i], faults[i]
		if err != nil {
			s.missing = append(s.missing, DiskStatus{Dir: dir, Fault: err.Error()})
			s.logger.Error().Err(err).Str("folder", dir).Msg("disk is out of service; its shards are out of reach")
			continue
		}
		s.All = append(s.All, d)
		known[dir] = d.claim.ID
	}
	if err := saveKnownDisks(first.dir, known); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// openFurther opens folders side by side, and gives up on those that don't answer. A Disk that is opened too late holds nothing.
func openFurther(cfg Config, dirs []string, node string, known map[string]string) (opened []*Disk, faults []error) {
	opened, faults = make([]*Disk, len(dirs)), make([]error, len(dirs))
	var opening sync.WaitGroup
	for i, dir := range dirs {
		own, id := cfg, known[dir]
		own.Dir = dir
		opening.Go(func() {
			opened[i], faults[i] = outside.Get(&outside.Resource{Patience: openPatience}, func() (*Disk, error) { return openClaimed(own, node, id) })
			if errors.Is(faults[i], outside.ErrSilent) {
				faults[i] = fmt.Errorf("open shard folder %s: it %w: %w", dir, outside.ErrSilent, ErrDisk)
			}
		})
	}
	opening.Wait()
	return opened, faults
}

// openClaimed opens a folder. One that belongs to another node stays out of service and as it is, unless Adopt takes it over.
//
// known is the disk that was there before. If that one is missing, it is probably not mounted. Shards written to the mount point would
// fill another disk, and be hidden once the disk is mounted. So the folder is refused, unless another disk is mounted there.
func openClaimed(cfg Config, node, known string) (*Disk, error) {
	claim, err := readClaim(cfg.Dir)
	isNew := errors.Is(err, fs.ErrNotExist)
	switch {
	case isNew && known != "" && !isMountPoint(filepath.Dir(cfg.Dir)):
		return nil, fmt.Errorf("open shard folder %s: disk %s is missing: mount it again; if it was replaced, mount the new one there, or give it another folder: %w", cfg.Dir, known, ErrDisk)
	case isNew:
		claim = diskClaim{ID: newDiskID(), Node: node}
	case err != nil:
		return nil, fmt.Errorf("open shard folder %s: %w: %w", cfg.Dir, ErrDisk, err)
	case claim.Node != node:
		d := newDisk(cfg)
		d.claim = claim
		d.retirement.Store(new(fmt.Errorf("it belongs to the node with the id %s; if that was removed, this node takes the disk over "+
			"when it joins, and otherwise it needs another folder: %w", claim.Node, ErrDisk)))
		return d, nil
	}
	if isNew {
		if err := os.MkdirAll(filepath.Dir(cfg.Dir), 0o700); err != nil {
			return nil, fmt.Errorf("open shard folder %s: %w: %w", cfg.Dir, ErrDisk, err)
		}
	}
	d, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	d.claim = claim
	if isNew {
		if err := writeJSON(filepath.Join(cfg.Dir, claimFile), claim); err != nil {
			return nil, errors.Join(fmt.Errorf("open shard folder %s: %w: %w", cfg.Dir, ErrDisk, err), d.Close())
		}
	}
	return d, nil
}

// Adopt gives a node the disks that belong to former members of its cluster. It returns their ids. The shards have no record for the
// node, and are used or swept like any such. It must not run beside Watch. Error: ErrDisk.
func (s *Disks) Adopt(node string, isFormerMember func(id string) bool) (formers []string, err error) {
	for _, d := range s.All {
		if former := d.claim.Node; former != node && isFormerMember(former) {
			formers = append(formers, former)
			err = errors.Join(err, d.adopt(node))
		}
	}
	slices.Sort(formers)
	return slices.Compact(formers), err
}

func (d *Disk) adopt(node string) error {
	if err := d.prepare(); err != nil {
		return err
	}
	if err := writeJSON(filepath.Join(d.dir, claimFile), diskClaim{ID: d.claim.ID, Node: node}); err != nil {
		return fmt.Errorf("take over shard folder %s: %w: %w", d.dir, ErrDisk, err)
	}
	d.logger.Info().Str("folder", d.dir).Str("former", d.claim.Node).Msg("took over the shards of a former member")
	d.claim.Node = node
	d.retirement.Store(nil)
	return nil
}

// isMountPoint reports whether a folder is on another file system than its parent.
func isMountPoint(dir string) bool {
	inner, err := os.Stat(dir)
	if err != nil {
		return false
	}
	outer, err := os.Stat(filepath.Dir(dir))
	if err != nil {
		return false
	}
	return !linux.SameFileSystem(inner, outer)
}

func loadKnownDisks(dir string) (map[string]string, error) {
	known := make(map[string]string)
	content, err := os.ReadFile(filepath.Join(dir, disksFile))
	if errors.Is(err, fs.ErrNotExist) {
		return known, nil
	}
	if err == nil {
		err = json.Unmarshal(content, &known)
	}
	if err != nil {
		return nil, fmt.Errorf("read the list of disks: %w: %w", ErrDisk, err)
	}
	return known, nil
}

func saveKnownDisks(dir string, known map[string]string) error {
	if err := writeJSON(filepath.Join(dir, disksFile), known); err != nil {
		return fmt.Errorf("write the list of disks: %w: %w", ErrDisk, err)
	}
	return nil
}

// writeJSON replaces a file durably.
func writeJSON(path string, value any) error {
	content, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(path, append(content, '\n'))
}

// Serving returns the disks that are in service.
func (s *Disks) Serving() []*Disk {
	return slices.DeleteFunc(slices.Clone(s.All), func(d *Disk) bool { return d.Retired() != nil })
}

// Status returns the status of every folder, in no particular order.
func (s *Disks) Status() []DiskStatus {
	status := slices.Clone(s.missing)
	for _, d := range s.All {
		one := DiskStatus{Dir: d.dir}
		if err := d.Retired(); err != nil {
			one.Fault = err.Error()
		} else if free, capacity, err := d.Space(); err == nil {
			one.FreeBytes, one.CapacityBytes = free, capacity
		}
		status = append(status, one)
	}
	return status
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
			scores[d] = layout.Rendezvous(layout.NodeInfo{ID: d.claim.ID, CapacityBytes: free}, string(id.Extent[:]))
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
		if d == written || d.isSilent() || !d.has(id) {
			continue
		}
		if err := d.remove(id); err != nil && !errors.Is(err, ErrShardUnknown) {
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
		if other.has(id) {
			return true
		}
	}
	return false
}

// OthersHave reports whether a disk in service other than d has the shard.
func (s *Disks) OthersHave(d *Disk, id layout.ShardID) bool {
	return slices.ContainsFunc(s.Serving(), func(other *Disk) bool { return other != d && other.has(id) })
}

// Has reports whether there is a file for the shard on a disk in service. The file may be damaged.
func (s *Disks) Has(extentID []byte, shardNumber uint32) bool {
	return slices.ContainsFunc(s.Serving(), func(d *Disk) bool { return d.Has(extentID, shardNumber) })
}

// SyncName makes the name of a shard durable on the disks that have it. If a process ends between the last two steps of Commit, it leaves
// a whole shard whose name a power failure can still undo. Errors: ErrDisk, ErrInvalid.
func (s *Disks) SyncName(extentID []byte, shardNumber uint32) error {
	id, err := layout.NewShardID(extentID, shardNumber)
	if err != nil {
		return fmt.Errorf("sync folder of shard: %w", err)
	}
	for _, d := range s.Serving() {
		if !d.has(id) {
			continue
		}
		if err := d.syncName(id); err != nil {
			return err
		}
	}
	return nil
}

// Forget closes the open file of a shard, so that the next read opens the current one.
func (s *Disks) Forget(id layout.ShardID) {
	for _, d := range s.All {
		d.open.forget(id)
	}
}

// Acquire opens a shard on a disk in service. With anyPrice it also tries disks out of service, which may have the last readable
// copy. The caller must release the shard. Errors are those of Disk.ReadCells.
func (s *Disks) Acquire(id layout.ShardID, anyPrice bool) (*OpenShard, error) {
	candidates := s.Serving()
	if anyPrice && len(candidates) < len(s.All) {
		candidates = append(candidates, slices.DeleteFunc(slices.Clone(s.All), func(d *Disk) bool { return d.Retired() == nil })...)
	}
	refused := error(ErrShardUnknown)
	for _, d := range candidates {
		shard, err := d.acquire(id)
		if err == nil {
			return shard, nil
		}
		if !errors.Is(err, ErrShardUnknown) {
			refused = err
		}
	}
	return nil, refused
}

// ReadCells is Disk.ReadCells, on the disk that has the shard.
func (s *Disks) ReadCells(request *proto.ReadShardRequest, buf []byte) (checksums []uint32, data []byte, err error) {
	return s.ReadInto(request, intoBuffer(buf))
}

// ReadInto is ReadCells into memory that room returns for the size.
func (s *Disks) ReadInto(request *proto.ReadShardRequest, room func(size int) ([]byte, error)) (checksums []uint32, data []byte, err error) {
	id, err := layout.NewShardID(request.GetExtentId(), request.GetShardNumber())
	if err != nil {
		return nil, nil, fmt.Errorf("read shard: %w", err)
	}
	shard, err := s.Acquire(id, true)
	if err != nil {
		return nil, nil, fmt.Errorf("read shard %s: %w", id, err)
	}
	defer shard.Release()
	return shard.readCells(request, room)
}

// Close closes all disks.
func (s *Disks) Close() error {
	var errs []error
	for _, d := range s.All {
		errs = append(errs, d.Close())
	}
	return errors.Join(errs...)
}
