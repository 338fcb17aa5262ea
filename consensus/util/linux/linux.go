// Package linux has the system calls that several layers of a node need, and that Go's standard library lacks. On other systems
// they fail with ErrNeeded: the program compiles there, for its commands that ask a registry, but runs no node.
package linux

import (
	"errors"
	"io/fs"
	"runtime"
)

var (
	// ErrNeeded says that this system is not Linux.
	ErrNeeded = errors.New("nodes run on Linux only, and this program is for " + runtime.GOOS)
	// ErrLocked says that somebody else has locked a file.
	ErrLocked = errors.New("the file is locked")
)

// SameFileSystem reports whether two files are on one file system.
func SameFileSystem(a, b fs.FileInfo) bool {
	first, _ := FileID(a)
	second, _ := FileID(b)
	return first == second
}
