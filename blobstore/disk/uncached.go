package disk

import (
	"errors"
	"io"
	"os"
	"syscall"
	"unsafe"
)

// directAlign is the alignment of offsets, lengths and memory of direct reads and writes. No disk has larger blocks.
const directAlign = 4 << 10

// uncached reads a file from the disk itself (O_DIRECT), because the page cache may still be intact where the disk is damaged. It leaves the
// page cache as it is. It is not safe for concurrent use.
//
// If the file system does not support direct reads, the file is dropped from the page cache before and after, unless clients read it. Then it is
// read from there.
type uncached struct {
	file *os.File
	// wanted is set if clients read the file.
	wanted, direct bool
	room           []byte
}

func openUncached(path string, wanted bool) (*uncached, error) {
	u := &uncached{wanted: wanted, direct: true}
	var err error
	if u.file, err = openDirect(path); !errors.Is(err, syscall.EINVAL) {
		return u, err
	}
	if u.file, err = os.Open(path); err == nil {
		u.leaveDirect()
	}
	return u, err
}

// leaveDirect switches to reads through the page cache.
func (u *uncached) leaveDirect() {
	u.direct = false
	if !u.wanted {
		dropFromCache(u.file, 0, 0)
	}
}

// ReadAt implements io.ReaderAt.
func (u *uncached) ReadAt(p []byte, offset int64) (n int, err error) {
	if !u.direct {
		return u.file.ReadAt(p, offset)
	}
	start := offset / directAlign * directAlign
	end := (offset + int64(len(p)) + directAlign - 1) / directAlign * directAlign
	if int64(len(u.room)) < end-start {
		u.room = alignedBytes(int(end - start))
	}
	read, err := readBlocks(u.file, u.room[:end-start], start)
	if errors.Is(err, syscall.EINVAL) { // some file systems report it only now
		if err := endDirect(u.file); err != nil {
			return 0, err
		}
		u.leaveDirect()
		return u.ReadAt(p, offset)
	}
	if err != nil {
		return 0, os.NewSyscallError("pread", err)
	}
	if n = copy(p, u.room[min(int(offset-start), read):read]); n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Close closes the file.
func (u *uncached) Close() error {
	if !u.direct && !u.wanted {
		dropFromCache(u.file, 0, 0)
	}
	return u.file.Close()
}

// alignedBytes returns memory aligned for direct reads and writes.
func alignedBytes(size int) []byte {
	b := make([]byte, size+directAlign)
	past := int(uintptr(unsafe.Pointer(unsafe.SliceData(b))) % directAlign)
	return b[directAlign-past:][:size]
}
