package blobstore

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
)

// This file gives each disk a cache of its own, so that one that fails or hangs takes no other with it.

const (
	// cacheFolder has the cache of a further disk. It lies among the shards, since the rest of that disk may be other
	// people's.
	cacheFolder = "cache"
	// minCachePieces is how many pieces a node may cache, unless Config.CacheBytes asks for more. Each takes memory.
	minCachePieces = 1 << 16
	// To spare SSDs, a cache may write one in wearShare of its disk's capacity in a day, and at least minDailyBytes.
	wearShare     = 4
	minDailyBytes = 16 << 30
)

var errOnlyFirstCache = errors.New("only the first disk has a cache until the upgrade is final")

// diskCache is the cache on a disk.
type diskCache struct {
	*cache.Cache
	disk *disk.Disk
}

// caches are those of the node's disks; none if the cache is disabled.
type caches []diskCache

// openCaches opens the caches. The node can do without any of them, so it waits only briefly for further disks.
func (s *Store) openCaches() (all caches) {
	first, further := s.disks.All[0], s.disks.All[1:]
	var opening sync.WaitGroup
	defer awaitBriefly(&opening)
	if s.cfg.CacheBytes == 0 {
		s.deleteCache(first)
		for _, d := range further {
			if d.Retired() == nil {
				opening.Go(func() { s.deleteCache(d) })
			}
		}
		return nil
	}
	lost := s.lostBlobs()
	if opened, err := cache.Open(s.cacheOn(first, lost)); err == nil {
		all = append(all, diskCache{opened, first})
	} else {
		s.log.Error().Err(err).Msg("cannot open the cache; blobs are sent without it")
	}
	for _, d := range further {
		all = append(all, diskCache{cache.New(s.cacheOn(d, lost)), d})
	}
	byDisk := map[*disk.Disk]disk.Cache{}
	for _, c := range all {
		byDisk[c.disk] = c.Cache
	}
	s.disks.SetCaches(byDisk)
	for _, c := range all {
		if c.disk != first && c.disk.Retired() == nil {
			opening.Go(func() { s.loadCache(c) })
		}
	}
	return all
}

func (s *Store) loadCache(c diskCache) {
	if err := c.Load(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn().Err(err).Msg("cannot read the cache of a disk, will try again")
	}
}

func (s *Store) deleteCache(d *disk.Disk) {
	if err := os.RemoveAll(s.cacheDir(d)); err != nil {
		s.log.Warn().Err(err).Msg("cannot delete the disabled cache")
	}
}

func (s *Store) cacheDir(d *disk.Disk) string {
	if d == s.disks.All[0] {
		return s.cfg.CacheDir
	}
	return filepath.Join(d.Dir(), cacheFolder)
}

// cacheOn returns the configuration of a disk's cache. Like the capacity, the bounds are split evenly over the disks.
func (s *Store) cacheOn(d *disk.Disk, pinned []string) cache.Config {
	disks := uint64(len(s.disks.All))
	return cache.Config{
		Dir:          s.cacheDir(d),
		Bytes:        s.cfg.CacheBytes,
		Pieces:       int(max(s.cfg.CacheBytes/cache.PieceBytes, minCachePieces) / disks),
		DailyBytes:   func() uint64 { return dailyBytesOf(d) },
		Ceiling:      func() uint64 { return s.cacheCeiling(d) },
		Room:         func() (uint64, error) { return s.cacheRoom(d) },
		RequireSpace: d.RequireSpace,
		NoteFault:    d.NoteRefusal,
		Pinned:       pinned,
		IsDeleted:    s.cfg.IsDeleted,
		Logger:       s.log,
	}
}

func dailyBytesOf(d *disk.Disk) uint64 {
	_, capacity, _ := d.Space() // A disk that can't tell gets the least.
	return max(capacity/wearShare, minDailyBytes)
}

// cacheCeiling returns the bound to which the pieces of lost blobs don't yield. There is none before Run has looked
// at the losses, so that a rescue finds all that the cache had.
func (s *Store) cacheCeiling(d *disk.Disk) uint64 {
	if s.cfg.Losses != nil && !s.knowsLosses.Load() {
		return math.MaxUint64
	}
	share := min(s.cfg.CacheBytes, s.unusedCapacity()) / uint64(len(s.disks.All))
	return min(share, d.CacheCeiling())
}

// unusedCapacity returns what shards leave of Config.CapacityBytes, which is all that atoll may take of shared disks.
// Without that, and while the records can't be read, it is no bound.
func (s *Store) unusedCapacity() uint64 {
	if s.cfg.CapacityBytes == 0 {
		return math.MaxUint64
	}
	usage, err := s.catalog.ShardUsage()
	if err != nil {
		return math.MaxUint64
	}
	return s.cfg.CapacityBytes - min(s.cfg.CapacityBytes, usage[s.cluster.Self()].GetBytes())
}

func (s *Store) cacheRoom(d *disk.Disk) (uint64, error) {
	if d != s.disks.All[0] && s.cfg.CachesOnAllDisks != nil && !s.cfg.CachesOnAllDisks() {
		return 0, errOnlyFirstCache
	}
	return d.CacheRoom()
}

// of returns the cache for a blob: the one that has most of it, or else one that would take it, by rendezvous hashing
// weighted by their limits. There must be a cache.
func (all caches) of(digest string, size uint64) *cache.Cache {
	if len(all) == 1 {
		return all[0].Cache
	}
	var fullest *cache.Cache
	var most uint64
	for _, c := range all {
		if held, knownSize := c.Held(digest); knownSize > 0 && (fullest == nil || held > most) {
			fullest, most = c.Cache, held
		}
	}
	if fullest != nil {
		return fullest
	}
	best, bestScore := all[0].Cache, 0.0
	for _, c := range all {
		score := layout.Rendezvous(layout.NodeInfo{ID: c.disk.Dir(), CapacityBytes: c.Status().LimitBytes}, digest)
		if score > bestScore && c.Takes(size) {
			best, bestScore = c.Cache, score
		}
	}
	return best
}

// GiveWay shrinks the caches that share their room with the first disk, which has refused space to the node's other
// files.
func (s *Store) GiveWay(refusal error) { s.disks.All[0].NoteRefusal(refusal) }

// Caches reports whether this node has cached any part of a blob.
func (s *Store) Caches(digest string) bool {
	return slices.ContainsFunc(s.caches, func(c diskCache) bool {
		held, _ := c.Held(digest)
		return held > 0
	})
}

// Cache returns the status of all caches together; ok is false if there is none.
func (s *Store) Cache() (status cache.Status, ok bool) {
	for _, c := range s.caches {
		status.Add(c.Status())
	}
	return status, len(s.caches) > 0
}
