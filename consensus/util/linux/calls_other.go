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

// Measure fails here.
func Measure(string) (Usage, error) { return Usage{}, ErrNeeded }

// Allocate fails here.
func Allocate(*os.File, int64, int64) error { return ErrNeeded }

// FileID knows nothing here.
func FileID(fs.FileInfo) (device, inode uint64) { return 0, 0 }

// Owner knows nothing here.
func Owner(fs.FileInfo) uint32 { return 0 }

// FileLimit fails here.
func FileLimit() (uint64, error) { return 0, ErrNeeded }

// Unlock fails with ErrNeeded.
func Unlock(*os.File) error { return ErrNeeded }
