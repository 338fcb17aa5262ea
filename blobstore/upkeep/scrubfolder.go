package upkeep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
)

// readFolders reads the shards in one folder, on all disks. It fails while a disk may yet return, so that the pass does not leave it out.
func (c *Scrub) readFolders(ctx context.Context, started time.Time, folder byte) error {
	if c.disks.InDoubt() {
		return fmt.Errorf("wait for a disk that fails: %w", disk.ErrDisk)
	}
	for _, d := range c.disks.Serving() {
		if err := d.Use(func() error { return c.readFolder(ctx, d, started, folder) }); err != nil {
			return err
		}
	}
	return nil
}

// readFolder reads the shards in one folder of a disk. If the disk can't list the folder, it reads the ones on record.
// Too many open files are no reason for that; then it fails with ErrBusy.
func (c *Scrub) readFolder(ctx context.Context, d *disk.Disk, started time.Time, folder byte) error {
	err := d.List(folder, func(ids []layout.ShardID) error {
		for _, id := range ids {
			if err := c.readShard(ctx, d, started, id); err != nil && !errors.Is(err, disk.ErrShardUnknown) { // swept since it was listed
				return err
			}
		}
		return nil
	})
	if !errors.Is(err, disk.ErrDisk) || d.Retired() != nil {
		return err
	}
	c.log.Warn().Err(err).Msg("scrub cannot list a folder; reading each shard that should be there")
	return c.readRecorded(ctx, d, started, folder)
}

// readRecorded reads the shards that, by the records, are in a folder that can't be listed. It leaves out those that
// another disk has, since they are read there.
func (c *Scrub) readRecorded(ctx context.Context, d *disk.Disk, started time.Time, folder byte) error {
	var after []byte
	if folder > 0 { // Start after the last id that the folder before can have.
		after = append([]byte{folder - 1}, bytes.Repeat([]byte{0xff}, layout.ExtentIDBytes-1)...)
	}
	for {
		extents, err := c.catalog.ExtentsOn(c.node, after, scanPage)
		if err != nil {
			return fmt.Errorf("list extents: %w", err)
		}
		for _, extent := range extents {
			after = extent.GetId()
			number := uint32(slices.Index(extent.GetHolders(), c.node))
			id, err := layout.NewShardID(after, number)
			if err != nil {
				return err
			}
			if id.Extent[0] != folder {
				return nil
			}
			if slices.Contains(extent.GetDamagedShards(), number) || c.disks.OthersHave(d, id) {
				continue
			}
			err = c.readShard(ctx, d, started, id)
			if errors.Is(err, disk.ErrShardUnknown) {
				c.count(started, ScrubPass{Missing: 1})
				c.reports.Add(after, int(number), c.node)
			} else if err != nil {
				return err
			}
		}
		if len(extents) < scanPage {
			return nil
		}
	}
}

// readShard reads one shard, and reports it if it is damaged. It fails with ErrShardUnknown, or if the pass has to end.
func (c *Scrub) readShard(ctx context.Context, d *disk.Disk, started time.Time, id layout.ShardID) error {
	if err := c.interrupted(ctx, started); err != nil {
		return err
	}
	paid := scrubFileBytes
	if err := c.limiter.WaitN(ctx, paid); err != nil {
		return err
	}
	size, err := d.Verify(id, func(bytes int) error {
		free := min(paid, bytes)
		paid -= free
		return c.limiter.WaitN(ctx, bytes-free)
	})
	c.read.Add(uint64(size))
	switch {
	case err == nil:
		c.count(started, ScrubPass{Shards: 1, Bytes: uint64(size)})
	case errors.Is(err, disk.ErrShardUnknown):
		return err
	case errors.Is(err, layout.ErrChecksum), errors.Is(err, disk.ErrDisk):
		c.count(started, ScrubPass{Shards: 1, Bytes: uint64(size), Damaged: 1})
		c.log.Warn().Err(err).Msg("scrub found a damaged shard")
		c.disks.Forget(id)
		c.reports.Add(id.Extent[:], int(id.Number), c.node)
	case ctx.Err() != nil:
		return ctx.Err()
	default: // Too many files are open. The next pass will read the shard.
	}
	return nil
}
