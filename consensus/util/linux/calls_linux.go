package linux

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Lock locks a file until it is closed, or its process ends. It does not wait. Error: ErrLocked.
func Lock(file *os.File) error {
	err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// Writable says why this user can't write a file or folder, with the capabilities of this process.
func Writable(path string) error {
	return unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS)
}

// Measure returns the usage of a path's file system.
func Measure(path string) (Usage, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(path, &stat)
	for errors.Is(err, unix.EINTR) {
		err = unix.Statfs(path, &stat)
	}
	if err != nil {
		return Usage{}, &fs.PathError{Op: "statfs", Path: path, Err: err}
	}
	return usageOf(&stat), nil
}

func usageOf(stat *unix.Statfs_t) Usage {
	block := uint64(stat.Frsize) // Bsize is only the preferred size of a transfer.
	usage := Usage{FreeBytes: stat.Bavail * block, Bytes: stat.Blocks * block, FreeInodes: stat.Ffree, Inodes: stat.Files}
	if usage.Bytes == 0 {
		usage.FreeBytes, usage.Bytes = Unbounded, Unbounded
	}
	return usage
}

// Allocate gives blocks to a range of a file, which may lie beyond its end.
func Allocate(file *os.File, offset, length int64) error {
	return unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, length)
}

// FileID returns the numbers of a file's file system and inode; 0 if they are unknown.
func FileID(info fs.FileInfo) (device, inode uint64) {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(stat.Dev), stat.Ino
	}
	return 0, 0
}

// Owner returns the id of the user who owns a file; 0 if it is unknown.
func Owner(info fs.FileInfo) uint32 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Uid
	}
	return 0
}

// FileLimit returns how many files the process may have open.
func FileLimit() (uint64, error) {
	var files unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files)
	return files.Cur, err
}

// Unlock ends a lock. Closing the file does not while a child that is being started still has a copy of it.
func Unlock(file *os.File) error { return unix.Flock(int(file.Fd()), unix.LOCK_UN) }
