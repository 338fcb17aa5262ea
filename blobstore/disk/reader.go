package disk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/proto"
)

// This file finds the disk that has a shard, and reads it there.

// Acquire opens a shard on a disk in service. With anyPrice it also tries disks out of service, which may have the last readable
// copy. The caller must release the shard. Errors are those of Disk.ReadCells.
func (s *Disks) Acquire(id layout.ShardID, anyPrice bool) (*OpenShard, error) {
	return s.acquire(id, anyPrice, (*Disk).acquire)
}

func (s *Disks) acquire(id layout.ShardID, anyPrice bool, acquireOn func(*Disk, layout.ShardID) (*OpenShard, error)) (*OpenShard, error) {
	disks := s.Serving()
	if anyPrice && len(disks) < len(s.All) {
		disks = append(disks, slices.DeleteFunc(slices.Clone(s.All), func(d *Disk) bool { return slices.Contains(disks, d) })...)
	}
	refused := error(ErrShardUnknown)
	if s.InDoubt() {
		refused = errInDoubt
	}
	for d := range candidates(disks, id) {
		if d.reads.IsSilent() {
			refused = d.hangError()
			continue
		}
		shard, err := acquireOn(d, id)
		if err == nil {
			return shard, nil
		}
		if !errors.Is(err, ErrShardUnknown) {
			refused = err
		}
	}
	return nil, refused
}

// candidates yields the disks that may have a shard. Those that don't say so in time come last, so that nobody waits for one disk to
// read from another.
func candidates(disks []*Disk, id layout.ShardID) iter.Seq[*Disk] {
	if len(disks) < 2 {
		return slices.Values(disks)
	}
	return func(yield func(*Disk) bool) {
		for _, d := range disks {
			if d.Retired() == nil && d.open.has(id) && !yield(d) {
				return
			}
		}
		var silent []*Disk
		for _, d := range disks {
			switch err := d.lookUp(id); {
			case errors.Is(err, fs.ErrNotExist):
			case errors.Is(err, outside.ErrSilent):
				silent = append(silent, d)
			case !yield(d):
				return
			}
		}
		slices.Values(silent)(yield)
	}
}

// ReadCells is Disk.ReadCells, on the disk that has the shard.
func (s *Disks) ReadCells(request *proto.ReadShardRequest, buf []byte) (checksums []uint32, data []byte, err error) {
	return s.ReadInto(request, intoBuffer(buf))
}

// ReadInto is ReadCells into memory that room returns for the size.
func (s *Disks) ReadInto(request *proto.ReadShardRequest, room func(size int) ([]byte, error)) (checksums []uint32, data []byte, err error) {
	return s.NewReader(1).ReadInto(context.Background(), request, room, nil)
}

// Reader bounds the concurrent reads of each disk, so that one that hangs holds only places of its own. Safe for concurrent use.
type Reader struct {
	disks *Disks
	// places has a semaphore for each disk.
	places map[*Disk]chan struct{}
}

// NewReader returns a reader with so many places on each disk.
func (s *Disks) NewReader(places int) *Reader {
	r := &Reader{disks: s, places: make(map[*Disk]chan struct{})}
	for _, d := range s.All {
		r.places[d] = make(chan struct{}, places)
	}
	return r
}

// WatchCaller closes gone if the caller of a read gives up before stop is called.
type WatchCaller func() (gone <-chan struct{}, stop func())

// ReadCells is Disks.ReadCells, once the disk has a place. It fails with ErrBusy if the disk is known to hang, or with the error of ctx.
func (r *Reader) ReadCells(ctx context.Context, request *proto.ReadShardRequest, buf []byte) (checksums []uint32, data []byte, err error) {
	return r.ReadInto(ctx, request, intoBuffer(buf), nil)
}

// ReadInto is ReadCells into memory that room returns for the size. watch is called only if the read has to wait, and may be nil.
func (r *Reader) ReadInto(ctx context.Context, request *proto.ReadShardRequest, room func(size int) ([]byte, error), watch WatchCaller) (
	checksums []uint32, data []byte, err error,
) {
	id, err := layout.NewShardID(request.GetExtentId(), request.GetShardNumber())
	if err != nil {
		return nil, nil, fmt.Errorf("read shard: %w", err)
	}
	shard, err := r.disks.acquire(id, true, func(d *Disk, id layout.ShardID) (*OpenShard, error) {
		if err := r.awaitPlace(ctx, d, watch); err != nil {
			return nil, fmt.Errorf("wait for disk: %w", err)
		}
		shard, err := d.acquire(id)
		if err != nil {
			<-r.places[d]
		}
		return shard, err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("read shard %s: %w", id, err)
	}
	defer func() { <-r.places[shard.Disk] }()
	defer shard.Release()
	return shard.readCells(request, room)
}

func (r *Reader) awaitPlace(ctx context.Context, d *Disk, watch WatchCaller) error {
	select {
	case r.places[d] <- struct{}{}:
		return nil
	default:
	}
	var gone <-chan struct{}
	if watch != nil {
		var stop func()
		gone, stop = watch()
		defer stop()
	}
	for !d.reads.IsSilent() {
		select {
		case r.places[d] <- struct{}{}:
			return nil
		case <-gone:
			return context.Canceled
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(hangPoll):
		}
	}
	return d.hangError()
}
