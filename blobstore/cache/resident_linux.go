package cache

import (
	"os"

	"golang.org/x/sys/unix"
)

func readResident(file *os.File, data []byte, offset int64) bool {
	n, err := unix.Preadv2(int(file.Fd()), [][]byte{data}, offset, unix.RWF_NOWAIT)
	return err == nil && n == len(data)
}
