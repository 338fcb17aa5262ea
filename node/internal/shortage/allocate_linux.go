package shortage

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// allocate gives blocks to a range of a file, which may lie beyond its end.
func allocate(path string, offset, length int64) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, length)
	return errors.Join(err, file.Close())
}
