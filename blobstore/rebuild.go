package blobstore

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/proto"
)

// rebuildShard makes sure that this node's disk has an intact, durable shard of an extent. It keeps an intact one.
// Otherwise it copies the shard from the holder on record, or rebuilds it from k others, verifies each cell, and
// replaces what was there. The caller records the result.
//
// It fails with ErrTooFewShards if the shard can't be had now, with ErrNoSpace, ErrDisk and ErrInvalid. If a disk
// hangs, it leaves a goroutine behind, and the disk takes no new shards for a while.
func (s *Store) rebuildShard(ctx context.Context, extent *proto.Extent, number int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &rebuild{store: s, stalled: make(chan struct{})}
	r.watch = flow.NewWatchdog(nil, r.stall) // A disk shows no progress within a step.
	done := make(chan error, 1)
	s.goWork(func() { // ends with ctx, or when the disk answers
		defer r.watch.Disarm()
		done <- r.run(ctx, extent, number)
	})
	select {
	case err := <-done:
		return err
	case <-r.stalled:
		return fmt.Errorf("rebuild shard %d of extent %x: %w: %w", number, extent.GetId(), disk.ErrDisk, errStalled)
	}
}

// rebuild rebuilds one shard on a disk that may hang.
type rebuild struct {
	store *Store
	watch *flow.Watchdog
	once  sync.Once
	// stalled is closed when the disk hangs.
	stalled chan struct{}
	// disk takes the shard; nil until that is known.
	disk atomic.Pointer[disk.Disk]
}

// stall is called when a step has taken too long.
func (r *rebuild) stall() {
	if d := r.disk.Load(); d != nil {
		d.Rest()
	}
	r.once.Do(func() { close(r.stalled) })
}

// within runs a step that should take no longer than limit. If it does, stall is called.
func (r *rebuild) within(limit time.Duration, step func() error) error {
	r.watch.Arm(limit)
	defer r.watch.Disarm()
	return step()
}

func (r *rebuild) create(header *proto.ShardHeader) (w *disk.ShardWriter, err error) {
	err = r.within(r.store.cfg.StallTimeout, func() error {
		w, err = r.store.disks.Create(header)
		return err
	})
	if err != nil {
		return nil, err
	}
	r.disk.Store(w.Disk())
	return w, nil
}

// run is rebuildShard, except that it hangs if a disk does.
func (r *rebuild) run(ctx context.Context, extent *proto.Extent, number int) error {
	s, stall := r.store, r.store.cfg.StallTimeout
	l, err := layout.Of(extent)
	if err != nil {
		return err
	}
	if number >= l.Shards() {
		return fmt.Errorf("extent %x has no shard %d: %w", extent.GetId(), number, layout.ErrInvalid)
	}
	inTime := stall + time.Duration(l.ShardBytes()/upkeep.SlowBytesPerSecond)*time.Second
	if r.within(inTime, func() error { return s.keepShard(ctx, extent.GetId(), l, number) }) == nil {
		return r.within(commitStalls*stall, func() error { return s.disks.SyncName(extent.GetId(), uint32(number)) })
	}
	source := s.newExtentSource(extent, l)
	source.repairs = true
	source.hasty = true // A task that fails late would delay the others in its batch.
	if extent.GetHolders()[number] == s.cluster.Self() {
		source.distrust(number) // Use intact cells of the old shard only as a last resort.
	}
	header := &proto.ShardHeader{ExtentId: extent.GetId(), ShardNumber: uint32(number), Layout: extent.GetLayout()}
	w, err := r.create(header)
	if err != nil {
		return err
	}
	defer w.Abort()
	cells := s.readShardCells(ctx, source, number)
	defer cells.close()
	trailer := &proto.ShardTrailer{ExtentSize: extent.GetSize()}
	for {
		run, err := cells.next()
		if err != nil {
			return fmt.Errorf("rebuild shard %d of extent %x: %w", number, extent.GetId(), err)
		}
		if len(run) == 0 {
			break
		}
		if err := r.storeCells(ctx, w, header, trailer, run); err != nil {
			return err
		}
	}
	if ctx.Err() != nil { // Writes to a disk don't fail when ctx ends.
		return context.Cause(ctx)
	}
	return r.within(commitStalls*stall, func() error {
		_, err := w.Commit(trailer)
		return err
	})
}

// storeCells appends cells to a shard, and their checksums to its trailer.
func (r *rebuild) storeCells(ctx context.Context, w *disk.ShardWriter, header *proto.ShardHeader, trailer *proto.ShardTrailer, cells [][]byte) error {
	size := 0
	for _, cell := range cells {
		size += len(cell)
		number := uint32(len(trailer.CellChecksums))
		trailer.CellChecksums = append(trailer.CellChecksums, layout.CellChecksum(header.GetExtentId(), header.GetShardNumber(), number, cell))
	}
	if err := r.store.pace.wait(ctx, size); err != nil {
		return err
	}
	return r.within(r.store.cfg.StallTimeout, func() error { return w.Write(cells...) })
}

// keepShard keeps an intact shard on this node's disk. It fails like checkShard.
//
// The sweep may have found the file without a record long ago and be about to delete it, while the record that will
// name it is under way. So keepShard first makes it a new file for the sweep, with a new grace.
func (s *Store) keepShard(ctx context.Context, extentID []byte, l layout.Layout, number int) error {
	id, err := layout.NewShardID(extentID, uint32(number))
	if err != nil {
		return err
	}
	s.disks.DropDamagedTwins(id, func(int) error { return ctx.Err() })
	if err := s.disks.Renew(id); err != nil {
		return err
	}
	return s.checkShard(ctx, extentID, l, number)
}

// checkShard reads a complete shard from this node's disk. It reads the file that has the shard's name now, not one
// that was kept open and may have been deleted. It fails with ErrShardUnknown, ErrChecksum or ErrDisk if the shard is
// not intact.
func (s *Store) checkShard(ctx context.Context, extentID []byte, l layout.Layout, number int) error {
	id, err := layout.NewShardID(extentID, uint32(number))
	if err != nil {
		return err
	}
	s.disks.Forget(id)
	shard, err := s.disks.Acquire(id, false)
	if err != nil {
		return err
	}
	defer shard.Release()
	if shard.Layout != l {
		return fmt.Errorf("shard %s does not have the layout that is stored in the metadata: %w", id, layout.ErrChecksum)
	}
	_, err = shard.Disk.Verify(id, func(int) error { return ctx.Err() })
	return err
}

// shardCells returns the cells of one shard, copied or rebuilt from others. It is for one goroutine and must be closed.
type shardCells struct {
	store  *Store
	source *extentSource
	number int
	// first is the next cell to request.
	first int
	// ahead are the groups being fetched, in order; given is the one whose cells the caller is using.
	ahead []*group
	given *group
	// start begins to fetch a group, and stop ends all fetches.
	start     func(*group)
	cancelled <-chan struct{}
	cause     func() error
	stop      context.CancelFunc
}

func (s *Store) readShardCells(ctx context.Context, source *extentSource, number int) *shardCells {
	ctx, stop := context.WithCancel(ctx)
	return &shardCells{
		store: s, source: source, number: number, stop: stop, cancelled: ctx.Done(),
		start: func(g *group) { s.goWork(func() { g.fetch(ctx) }) },
		cause: func() error { return context.Cause(ctx) },
	}
}

// next returns the next cells, which are valid until the next call, or none at the end. It fails with ErrTooFewShards,
// or when the context ends.
func (c *shardCells) next() ([][]byte, error) {
	if c.given != nil {
		c.given.release()
		c.given = nil
	}
	for len(c.ahead) <= groupsAhead && c.first < c.source.layout.Stripes() {
		g := c.nextGroup()
		c.ahead = append(c.ahead, g)
		c.start(g)
	}
	if len(c.ahead) == 0 {
		return nil, nil
	}
	g := c.ahead[0]
	select {
	case <-g.done:
	case <-c.cancelled:
		return nil, c.cause()
	}
	if g.err != nil {
		return nil, g.err
	}
	c.ahead, c.given = c.ahead[1:], g
	return g.pieces, nil
}

// nextGroup returns the group of the next cells.
func (c *shardCells) nextGroup() *group {
	l := c.source.layout
	stripes := min(l.RunCells(), l.Stripes()-c.first)
	sp := span{first: c.first, stripes: stripes, firstShard: c.number, lastShard: c.number, bytes: l.CellsBytes(c.first, stripes)}
	c.first += stripes
	return &group{
		span: sp, store: c.store, source: c.source, done: make(chan struct{}),
		offset: uint64(sp.first) * uint64(l.StripeBytes()), memory: c.store.tryReadMemory(sp.memoryBytes(l)),
	}
}

func (c *shardCells) close() {
	c.stop()
	if c.given != nil {
		c.given.release()
	}
	for _, g := range c.ahead {
		<-g.done // closed at once, even if a disk hangs: see group.fetch
		g.release()
	}
}
