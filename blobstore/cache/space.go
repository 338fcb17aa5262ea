package cache

import (
	"container/list"
	"context"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// A blob that has more than one in blobShare of the cache's bytes evicts only those pieces of others that nobody has
	// used for staleAfter. So a model can use all spare room, but can't flush the popular layers.
	blobShare  = 4
	staleAfter = time.Hour
	// roomShare is the part of the free space, including the cache's own, that the cache may take: one in so many
	// bytes. So the cache gives way as the disk fills up.
	roomShare = 2
	// roomInterval is how often the cache adapts to the free space, and purgeInterval how often it looks for deleted
	// blobs.
	roomInterval  = 10 * time.Second
	purgeInterval = time.Minute
)

// Run adapts the cache to the free space and drops deleted blobs, until ctx ends. If the disk hangs, it leaves a
// goroutine behind.
func (c *Cache) Run(ctx context.Context) {
	go every(ctx, roomInterval, c.Adapt)
	every(ctx, purgeInterval, c.purge)
}

func every(ctx context.Context, interval time.Duration, do func()) {
	for range loop.Ticks(ctx, interval) {
		do()
	}
}

// Adapt sets the cache's limit by the free space, and evicts what exceeds it. It creates the folder again if somebody
// has deleted it. After a fault of the disk it reads the folder again, since another disk may have been mounted there.
// It does nothing while an earlier call is running.
func (c *Cache) Adapt() {
	if !c.adapting.TryLock() {
		return
	}
	defer c.adapting.Unlock()
	c.mustLoad = c.missedFolder.Swap(false) || c.mustLoad
	room, err := c.cfg.Room()
	if err == nil {
		err = os.MkdirAll(c.folder(), 0o700)
	}
	if err == nil && c.mustLoad {
		err = c.load()
	}
	if c.mustLoad = err != nil; c.mustLoad {
		c.pause()
	} else {
		c.limitTo(room, orUnbounded(c.cfg.Ceiling), orUnbounded(c.cfg.DailyBytes))
	}
	c.emptyTrash()
}

// orUnbounded returns the value of a bound that may be nil.
func orUnbounded(bound func() uint64) uint64 {
	if bound == nil {
		return math.MaxUint64
	}
	return bound()
}

// limitTo sets the limits for a disk that has so many bytes free, evicts what exceeds them, and lets pieces enter.
func (c *Cache) limitTo(room, ceiling, dailyBytes uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = false
	c.wear.allow(dailyBytes, c.now())
	limitWithPinned := min(c.cfg.Bytes, (room+c.status.Bytes)/roomShare)
	c.status.LimitBytes = min(limitWithPinned, ceiling)
	c.evictUnpinned(0)
	for c.status.Bytes > limitWithPinned && c.idle.Len() > 0 {
		c.evict(oldest(&c.idle))
	}
}

// SpareBytes returns how much GiveWay can free now: the pieces that are neither in use nor pinned.
func (c *Cache) SpareBytes() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	spare := c.idleBytes
	for digest := range c.pinned {
		if b := c.blobs[digest]; b != nil {
			spare -= min(spare, b.complete)
		}
	}
	return spare
}

// GiveWay deletes the file of one piece, for a writer that lacks room on the disk, and reports whether it could. No
// pieces enter until the next Adapt.
func (c *Cache) GiveWay() bool {
	p := c.takeSpare()
	return p != nil && c.unlink(c.path(p))
}

// takeSpare takes a piece out of the trash, or else out of the cache. It returns nil if there is none to spare.
func (c *Cache) takeSpare() *piece {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.trash) == 0 {
		p := c.oldestUnpinned()
		if p == nil {
			return nil
		}
		c.evict(p)
	}
	c.paused = true
	p := c.trash[0]
	c.trash = c.trash[1:]
	return p
}

// pause keeps new pieces out until the next Adapt.
func (c *Cache) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = true
}

// purge drops the pieces of deleted blobs, which may have held a secret.
func (c *Cache) purge() {
	if c.cfg.IsDeleted == nil {
		return
	}
	c.mu.Lock()
	blobs := slices.Collect(maps.Values(c.blobs))
	c.mu.Unlock()
	for _, b := range blobs {
		if c.cfg.IsDeleted(b.digest) {
			c.mu.Lock()
			c.dropAll(b)
			c.mu.Unlock()
		}
	}
}

// makeRoom evicts pieces until a blob's new piece with a claim fits, and reports whether it does. shared says that
// several readers want the piece now. The caller holds the lock.
func (c *Cache) makeRoom(b *blob, size uint64, claim int, shared bool) bool {
	for c.status.Bytes+size > c.status.LimitBytes || c.cfg.Pieces > 0 && c.pieces >= c.cfg.Pieces {
		victim := c.victim(b, claim, shared)
		if victim == nil || size > c.status.LimitBytes {
			return false
		}
		c.evict(victim)
	}
	return true
}

// victim returns the piece that gives way to a new one of a blob, or nil. The caller holds the lock.
func (c *Cache) victim(b *blob, claim int, shared bool) *piece {
	p := c.oldestUnpinned()
	if p == nil {
		return nil
	}
	mayGrow := b.bytes < c.status.LimitBytes/blobShare || c.now().Sub(p.used) >= staleAfter
	switch {
	case mayGrow && p.demand.yieldsTo(claim, c.now()):
		return p
	case shared && !c.pinned[b.digest]: // The blob's pieces are a window that moves along with its readers.
		return oldest(&b.idle)
	}
	return nil // A single reader would only evict what the next one reads first.
}

// oldest returns the first piece of a list, or nil.
func oldest(idle *list.List) *piece {
	if idle.Len() == 0 {
		return nil
	}
	return idle.Front().Value.(*piece)
}

func (c *Cache) evict(p *piece) {
	c.drop(p)
	c.status.Evicted++
}
