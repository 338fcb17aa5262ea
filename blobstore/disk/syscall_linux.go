package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// maxVectors bounds the pieces of one writev; the kernel takes 1024 (IOV_MAX).
const maxVectors = 1024

// writeVector writes all pieces at the file's offset with as few calls as possible: data from the network comes in pieces of 16 KiB.
func writeVector(f *os.File, pieces [][]byte) error {
	for len(pieces) > 0 {
		n, err := unix.Writev(int(f.Fd()), pieces[:min(len(pieces), maxVectors)])
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return os.NewSyscallError("writev", err)
		}
		pieces = dropWritten(pieces, n)
	}
	return nil
}

// dropWritten returns what is left of the pieces after n bytes of them.
func dropWritten(pieces [][]byte, n int) [][]byte {
	for i, piece := range pieces {
		if n < len(piece) {
			// A copy, since the caller's pieces are not ours to change.
			rest := append([][]byte{piece[n:]}, pieces[i+1:]...)
			return rest
		}
		n -= len(piece)
	}
	return nil
}

// startWriteback tells the kernel to start writing a range of the file to the disk, and with settle also waits for that. The range is
// durable only after an fsync. An error is final, since the kernel may not report it again.
func startWriteback(f *os.File, offset, length int64, settle bool) error {
	flags := unix.SYNC_FILE_RANGE_WRITE
	if settle {
		flags |= unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	}
	for {
		err := unix.SyncFileRange(int(f.Fd()), offset, length, flags)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err == nil, errors.Is(err, unix.ENOSYS), errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.EPERM):
			return nil // without it the fsync takes longer
		}
		return os.NewSyscallError("sync_file_range", err)
	}
}

// openDirect opens a file for reads that bypass the page cache. It fails with EINVAL if the file system does not support that.
func openDirect(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0)
}

// readBlocks reads whole blocks, except at the end of the file.
func readBlocks(file *os.File, blocks []byte, offset int64) (read int, err error) {
	for read < len(blocks) && read%directAlign == 0 {
		n, err := unix.Pread(int(file.Fd()), blocks[read:], offset+int64(read))
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil || n == 0:
			return read, err
		default:
			read += n
		}
	}
	return read, nil
}

// beginDirect has an open file bypass the page cache. It fails with EINVAL if the file system does not support that.
func beginDirect(f *os.File) error {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_DIRECT)
	return os.NewSyscallError("fcntl", err)
}

// endDirect has a file use the page cache again.
func endDirect(f *os.File) error {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, 0)
	return os.NewSyscallError("fcntl", err)
}

// dropFromCache tells the kernel to drop a range of a file from the page cache; length 0 means up to the end.
func dropFromCache(f *os.File, offset, length int64) {
	_ = unix.Fadvise(int(f.Fd()), offset, length, unix.FADV_DONTNEED) // advice only
}

// willRead tells the kernel to read a range of a file into the page cache. It cuts each such call down to the device's largest request,
// which is rarely below 256 KiB, so smaller steps follow for what is left.
func willRead(f *os.File, offset, length int64) {
	for _, step := range []int64{1 << 20, 256 << 10} {
		for done := int64(0); done < length; done += step {
			_ = unix.Fadvise(int(f.Fd()), offset+done, min(step, length-done), unix.FADV_WILLNEED) // advice only
		}
	}
}

// isInMemory reports whether the page cache has a byte of a file. If not, the kernel begins to read it. mincore would not, but
// systemd's usual filters forbid that.
func isInMemory(f *os.File, offset int64) bool {
	n, err := unix.Preadv2(int(f.Fd()), [][]byte{make([]byte, 1)}, offset, unix.RWF_NOWAIT)
	return err == nil && n == 1
}
