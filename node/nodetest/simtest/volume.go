package simtest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// scratchFolder returns a path in the file system that a seed's process has mounted for itself.
func scratchFolder(name string) string { return filepath.Join(os.TempDir(), name) }

const (
	// volumeBytes is the size of a disk. A node needs 90 MiB of its first one before it takes a shard.
	volumeBytes = 256 << 20
	// fillerFile is what other programs keep on a disk.
	fillerFile = "filler"
)

// volume is a disk: a file system in memory with a size, so that it runs full as a real one does.
type volume struct {
	// path is where it is mounted now.
	path string
}

func (w *world) newVolume() *volume {
	v := &volume{path: scratchFolder(w.name("volume"))}
	w.must(os.Mkdir(v.path, 0o700))
	w.must(unix.Mount("tmpfs", v.path, "tmpfs", 0, fmt.Sprint("mode=700,size=", volumeBytes)))
	return v
}

// moveTo mounts the volume elsewhere, and leaves an empty folder behind.
func (v *volume) moveTo(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	if err := unix.Mount(v.path, path, "", unix.MS_MOVE, ""); err != nil {
		return fmt.Errorf("move the volume %s to %s: %w", v.path, path, err)
	}
	v.path = path
	return nil
}

func (w *world) discard(volumes []*volume) {
	for _, v := range volumes {
		w.must(unix.Unmount(v.path, unix.MNT_DETACH))
	}
}

// fill has other programs take all but some of the free bytes.
func (v *volume) fill(name string, leave func(free int64) int64) error {
	var stat unix.Statfs_t
	if err := unix.Statfs(v.path, &stat); err != nil {
		return err
	}
	free := int64(stat.Bavail) * stat.Bsize
	file, err := os.Create(filepath.Join(v.path, name))
	if err != nil {
		return err
	}
	defer file.Close()
	if take := free - leave(free); take > 0 {
		return unix.Fallocate(int(file.Fd()), 0, 0, take)
	}
	return nil
}

// clone returns copies of volumes. The world must be at rest.
func (w *world) clone(volumes []*volume) (copies []*volume) {
	for _, v := range volumes {
		made := w.newVolume()
		w.must(filepath.WalkDir(v.path, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			target := made.path + path[len(v.path):]
			if entry.IsDir() {
				return os.MkdirAll(target, 0o700)
			}
			return copyFile(path, target)
		}))
		copies = append(copies, made)
	}
	return copies
}

// copyFile keeps holes, and space that was allocated and not written.
func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE, info.Mode())
	if err != nil {
		return err
	}
	defer target.Close()
	if allocated := info.Sys().(*syscall.Stat_t).Blocks * 512; allocated > 0 && allocated >= info.Size() {
		if err := unix.Fallocate(int(target.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, allocated); err != nil {
			return err
		}
	}
	for end := int64(0); ; {
		begin, err := source.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return errors.Join(target.Truncate(info.Size()), os.Chtimes(to, info.ModTime(), info.ModTime()))
		}
		if err != nil {
			return err
		}
		if end, err = source.Seek(begin, unix.SEEK_HOLE); err != nil {
			return err
		}
		if _, err := io.Copy(io.NewOffsetWriter(target, begin), io.NewSectionReader(source, begin, end-begin)); err != nil {
			return err
		}
	}
}

// files returns the files that match a pattern in the data folder on each of the volumes.
func files(volumes []*volume, pattern string) (found []string) {
	for _, v := range volumes {
		for _, folder := range []string{"", homeFolder} {
			matches, _ := filepath.Glob(filepath.Join(v.path, folder, pattern)) // It fails only for a wrong pattern.
			found = append(found, matches...)
		}
	}
	return found
}
