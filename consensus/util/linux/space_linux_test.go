package linux

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestUsageCountsFragments(t *testing.T) {
	shared := usageOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 20, Bavail: 10})
	if shared.Bytes != 20*4096 || shared.FreeBytes != 10*4096 {
		t.Errorf("a shared folder has %+v", shared)
	}
	if sizeless := usageOf(&unix.Statfs_t{Frsize: 4096}); sizeless.FreeBytes != Unbounded {
		t.Errorf("a file system without a size has %+v", sizeless)
	}
}
