package disktest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// Mount mounts a new ext4 file system on a folder, which it makes, and returns the file that has the file system.
// That needs root and loop devices.
func Mount(t testing.TB, folder string, bytes int64) (image string) {
	t.Helper()
	needtest.Root(t)
	image = filepath.Join(t.TempDir(), "image")
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, bytes), os.MkdirAll(folder, 0o700))
	if err != nil {
		t.Fatal(err)
	}
	for _, argv := range [][]string{{"mkfs.ext4", "-q", "-F", "-m", "0", image}, {"mount", "-o", "loop", image, folder}} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			needtest.Missing(t, fmt.Sprintf("%s: %v: %s", argv[0], err, out))
		}
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", folder).Run() })
	return image
}

// CutPower stops a mounted ext4 file system as a power failure does. What was not made durable is gone, in files and in
// the journal, and every further call fails with EIO.
func CutPower(t testing.TB, folder string) {
	t.Helper()
	const (
		ioctlShutdown = 0x8004587d // EXT4_IOC_SHUTDOWN in fs/ext4/ext4.h.
		noLogFlush    = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH.
	)
	dir, err := os.Open(folder)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := unix.IoctlSetPointerInt(int(dir.Fd()), ioctlShutdown, noLogFlush); err != nil {
		needtest.Missing(t, fmt.Sprintf("this kernel can't simulate a power failure: %v", err))
	}
}
