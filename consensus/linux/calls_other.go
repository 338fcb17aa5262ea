//go:build !linux

package linux

import (
	"io/fs"
	"os"
)

// Lock fails here.
func Lock(*os.File) error { return ErrNeeded }

// Writable fails here.
func Writable(string) error { return ErrNeeded }

// Space fails here.
func Space(string) (free, total uint64, err error) { return 0, 0, ErrNeeded }

// FileID knows nothing here.
func FileID(fs.FileInfo) (device, inode uint64) { return 0, 0 }

// Owner knows nothing here.
func Owner(fs.FileInfo) uint32 { return 0 }

// FileLimit fails here.
func FileLimit() (uint64, error) { return 0, ErrNeeded }

// DropMapped does nothing here.
//
// Deprecated: atoll leaves mapped pages to the kernel.
func DropMapped(uintptr, int64) {}

// Mapped knows nothing here.
func Mapped() int64 { return 0 }

// Unlock fails with ErrNeeded.
func Unlock(*os.File) error { return ErrNeeded }
