// Package shortage keeps a node running when its machine runs out of disk space (space.go), and notices when it runs out of file
// descriptors (files.go).
package shortage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/linux"
)

const (
	ballastFile = "ballast"
	// A portion is 1/portionShare of the reserve, within these bounds.
	portionShare    = 256
	minPortionBytes = 4 << 20
	maxPortionBytes = 16 << 20
	// A disk is full with less than one portion free, and stays so until it has recoveredPortions, of which the ballast takes one.
	recoveredPortions = 3
	// sparseBytes at the end of a database may have no blocks, since bbolt lengthens its file by 16 MiB and a page ahead of need.
	sparseBytes = 17 << 20
)

// Space holds disk space for the log and the state, since a failed write to either ends the node.
//
// Each database has a portion allocated beyond its end, which even a program that goes on writing can't take. Another portion is
// the ballast, a file that is emptied when the disk is full. That makes room for the node's small files, and for file systems
// that copy on write.
type Space struct {
	// Dir is the data folder, and Databases are the paths of the files in it that grow.
	Dir       string
	Databases []string
	// Reserve returns the reserve of a file system of that size.
	Reserve func(totalBytes uint64) uint64
	// GiveWay is told when the disk refuses the space that is to be held, and deletes what the node can do without.
	// A quota refuses it while the file system reports room, so nobody else would notice. It may be nil.
	GiveWay func(refusal error)
	Log     zerolog.Logger

	full atomic.Bool
	// allocated has each file as it was when it last got its blocks, by path.
	allocated map[string]fs.FileInfo
}

// IsFull reports whether the last Check found the disk full. It is safe for concurrent use.
func (s *Space) IsFull() bool { return s.full.Load() }

// Problems returns the lines for the status. It is safe for concurrent use.
func (s *Space) Problems() []string {
	if !s.IsFull() {
		return nil
	}
	return []string{fmt.Sprintf("the disk of %s is full, reserve and all, and the node exits when it has used up the space that it holds: "+
		"delete files of other programs there, or enlarge the disk", s.Dir)}
}

// Check takes the space that is missing, or releases the ballast. Other faults of the disk are left to those who write to it.
func (s *Space) Check() {
	free, total, err := linux.Space(s.Dir)
	if err != nil {
		return
	}
	portion := min(max(s.Reserve(total)/portionShare, minPortionBytes), maxPortionBytes)
	needed := portion
	if s.IsFull() {
		needed *= recoveredPortions
	}
	full := free < needed || !s.obtain(int64(portion))
	if full {
		_ = os.Truncate(filepath.Join(s.Dir, ballastFile), 0) // The next check tries again.
	}
	switch wasFull := s.full.Swap(full); {
	case full && !wasFull:
		s.Log.Error().Str("folder", s.Dir).Msg("the disk is full, reserve and all; released the ballast: free space there")
	case wasFull && !full:
		s.Log.Info().Str("folder", s.Dir).Msg("the disk has space again")
	}
}

func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// obtain holds the space, and reports false if the disk refuses that even after others have given way.
func (s *Space) obtain(portion int64) bool {
	err := s.hold(portion)
	if isNoSpace(err) && s.GiveWay != nil {
		s.GiveWay(err)
		err = s.hold(portion)
	}
	return !isNoSpace(err)
}

func (s *Space) hold(portion int64) (err error) {
	for _, path := range s.Databases {
		err = errors.Join(err, s.allocateBeyond(path, portion))
	}
	ballast := filepath.Join(s.Dir, ballastFile)
	if info, missing := os.Stat(ballast); missing != nil || info.Size() != portion {
		delete(s.allocated, ballast)
		if os.WriteFile(ballast, nil, 0o600) == nil { // A lack of inodes does not make the disk full.
			err = errors.Join(err, os.Truncate(ballast, portion))
		}
	}
	return errors.Join(err, s.allocateBeyond(ballast, 0))
}

// allocateBeyond gives blocks to the end of a file and to so many bytes after it, if the file has grown or was replaced. Its
// length and content stay as they are.
func (s *Space) allocateBeyond(path string, bytes int64) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if last := s.allocated[path]; os.SameFile(last, info) && last.Size() == info.Size() {
		return nil
	}
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if info, err = file.Stat(); err != nil { // A compaction may just have put a shorter file in its place.
		return err
	}
	start := max(0, info.Size()-sparseBytes)
	if err := linux.Allocate(file, start, info.Size()+bytes-start); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if s.allocated == nil {
		s.allocated = make(map[string]fs.FileInfo)
	}
	s.allocated[path] = info
	return nil
}
