package linux

import (
	"errors"
	"fmt"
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

// Space returns the bytes that an unprivileged process may still write to a path's file system, and its size.
func Space(path string) (free, total uint64, err error) {
	var stat unix.Statfs_t
	err = unix.Statfs(path, &stat)
	return stat.Bavail * uint64(stat.Bsize), stat.Blocks * uint64(stat.Bsize), err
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

// DropMapped takes pages of a shared mapping of a file out of the process's resident memory. They stay in the page cache.
//
// Deprecated: atoll leaves mapped pages to the kernel.
func DropMapped(address uintptr, bytes int64) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, address, uintptr(bytes), unix.MADV_DONTNEED) // It is only advice.
}

// Mapped returns how many bytes of files count as the process's resident memory; 0 if that is unknown.
//
// Deprecated: atoll leaves the mapped pages of its state to the kernel.
func Mapped() int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	var size, resident, pages int64
	_, _ = fmt.Sscan(string(text), &size, &resident, &pages)
	return pages * int64(os.Getpagesize())
}

// Unlock ends a lock. Closing the file does not while a child that is being started still has a copy of it.
func Unlock(file *os.File) error { return unix.Flock(int(file.Fd()), unix.LOCK_UN) }
