package cache

import (
	"container/list"
	"context"
	"maps"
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
	go every(ctx, roomInterval, c.adapt)
	every(ctx, purgeInterval, c.purge)
}

func every(ctx context.Context, interval time.Duration, do func()) {
	for range loop.Ticks(ctx, interval) {
		do()
	}
}

// adapt sets the cache's limit by the free space, and evicts what exceeds it. It creates the folder again if somebody
// has deleted it.
func (c *Cache) adapt() {
	room, err := c.cfg.Room()
	if err == nil {
		err = os.MkdirAll(c.folder(), 0o700)
	}
	c.mu.Lock()
	if c.paused = err != nil; !c.paused {
		c.status.LimitBytes = min(c.cfg.Bytes, (room+c.status.Bytes)/roomShare)
		c.evictUnpinned(0)
		for c.status.Bytes > c.status.LimitBytes && c.idle.Len() > 0 {
			c.evict(oldest(&c.idle))
		}
	}
	c.mu.Unlock()
	c.emptyTrash()
}

// pause keeps new pieces out until the next adapt.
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

// makeRoom evicts pieces until a blob's new piece fits, and reports whether it does. shared says that several readers
// want the piece now. The caller holds the lock.
func (c *Cache) makeRoom(b *blob, size uint64, shared bool) bool {
	for c.status.Bytes+size > c.status.LimitBytes {
		victim := c.victim(b, shared)
		if victim == nil || size > c.status.LimitBytes {
			return false
		}
		c.evict(victim)
	}
	return true
}

// victim returns the piece that gives way to a new one of a blob, or nil. The caller holds the lock.
func (c *Cache) victim(b *blob, shared bool) *piece {
	p := c.oldestUnpinned()
	switch {
	case p == nil, b.bytes < c.status.LimitBytes/blobShare, c.now().Sub(p.used) >= staleAfter:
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
