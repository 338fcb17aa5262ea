// Package ramdisk keeps the files of tests in memory. Nodes sync their files and make
// hundreds of folders all the time, which on a disk takes longer than what most tests
// are about. What tests end is a process, never the machine: nothing is lost with it.
package ramdisk

import (
	"flag"
	"os"
	"syscall"
)

const (
	dir = "/dev/shm"
	// room is the free space that the tests of several packages need at the same time.
	room = 6 << 30
)

// Use has this process make its temporary folders in memory, if there is room for them.
// It is for TestMain. Benchmarks measure disks, too, and so stay on them, and a TMPDIR
// that is set stays as it is.
func Use() {
	flag.Parse()
	if bench := flag.Lookup("test.bench"); bench != nil && bench.Value.String() != "" || os.Getenv("TMPDIR") != "" {
		return
	}
	var fs syscall.Statfs_t
	if syscall.Statfs(dir, &fs) == nil && fs.Bavail*uint64(fs.Frsize) >= room {
		_ = os.Setenv("TMPDIR", dir) // Without it the files are on the disk, as ever.
	}
}
