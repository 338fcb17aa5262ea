package logstore

import (
	"os"

	"golang.org/x/sys/unix"
)

// datasync makes a file's content durable, but not its times, which saves the file system a write.
func datasync(file *os.File) error {
	for {
		if err := unix.Fdatasync(int(file.Fd())); err != unix.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}
