//go:build !linux

package cache

import "os"

func readResident(*os.File, []byte, int64) bool { return false }
