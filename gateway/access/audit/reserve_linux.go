package audit

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// reservedBytes are enough for the lines of some dozens of requests.
const reservedBytes = 8 << 10

// reserve allocates space behind the end of a file, and leaves its size as it is. It passes over files that can't do that, such as pipes.
func reserve(file *os.File) error {
	info, err := file.Stat()
	if err == nil && info.Mode().IsRegular() {
		err = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, info.Size(), reservedBytes)
	}
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return fmt.Errorf("write audit log: %s: %w", file.Name(), err)
	}
	return nil
}
