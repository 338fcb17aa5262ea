package upkeep

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// A file of another origin can have a lost blob's bytes too: the blob may have been pushed twice, or rewritten by a release up to 0.5.0.
// All that the file tells of that is the size of its extent.

// Keep replaces the sizes of extents whose files are not swept. The first ones start a round, which finds such files.
func (s *Sweeps) Keep(sizes map[uint64]bool) {
	if before := s.kept.Swap(&sizes); len(sizes) == 0 || before != nil && len(*before) > 0 {
		return
	}
	for _, sweep := range s.all {
		loop.Nudge(sweep.wake)
	}
}

// mayBeLost reports whether a file may belong to a lost blob.
func (s *Sweeps) mayBeLost(d *disk.Disk, id layout.ShardID) bool {
	sizes := s.kept.Load()
	if sizes == nil || len(*sizes) == 0 {
		return false
	}
	file, err := d.Describe(id)
	if err != nil {
		return !errors.Is(err, layout.ErrChecksum)
	}
	return (*sizes)[file.GetExtentSize()]
}

// Note has the sweeps know of a file that has just been added, if it has no record.
func (s *Sweeps) Note(ctx context.Context, id layout.ShardID) (err error) {
	for _, sweep := range s.all {
		file, missing := sweep.disk.Get(func() (disk.FileIdentity, error) { return sweep.disk.Identify(id) })
		if missing == nil {
			err = errors.Join(err, sweep.note(ctx, id, file))
		}
	}
	return err
}

func (s *sweep) note(ctx context.Context, id layout.ShardID, file disk.FileIdentity) error {
	garbage, err := s.findGarbage(ctx, []layout.ShardID{id})
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, shard := range garbage {
		s.addSuspect(shard, file, false)
	}
	return err
}

// UnrecordedOfSize returns the files without a record that the sweeps have found, whose extents have a size.
func (s *Sweeps) UnrecordedOfSize(size uint64) (files []*proto.ShardFile) {
	for _, sweep := range s.all {
		found, _ := sweep.disk.Get(func() ([]*proto.ShardFile, error) { return sweep.unrecordedOfSize(size), nil }) // Other disks may do.
		files = append(files, found...)
	}
	return files
}

func (s *sweep) unrecordedOfSize(size uint64) (files []*proto.ShardFile) {
	for folder := 0; folder < disk.ShardFolders && s.disk.Retired() == nil; folder++ {
		for _, id := range s.suspectsOfSize(folder, size) {
			file, err := s.disk.Describe(id)
			if err != nil {
				continue
			}
			s.noteSize(id, file.GetExtentSize())
			if file.GetExtentSize() == size {
				files = append(files, file)
			}
		}
	}
	return files
}

// suspectsOfSize includes those whose size is not known yet.
func (s *sweep) suspectsOfSize(folder int, size uint64) (ids []layout.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, known := range s.suspects[folder] {
		if known.extentBytes == 0 || known.extentBytes == size {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *sweep) noteSize(id layout.ShardID, size uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known, ok := s.suspects[id.Extent[0]][id]; ok {
		known.extentBytes = size
		s.suspects[id.Extent[0]][id] = known
	}
}
