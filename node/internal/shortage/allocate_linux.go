package shortage

import (
	"os"

	"golang.org/x/sys/unix"
)

// allocate gives blocks to a range of a file, which may lie beyond its end.
func allocate(file *os.File, offset, length int64) error {
	return unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, length)
}
