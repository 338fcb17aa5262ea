//go:build !linux

package shortage

import "github.com/atollregistry/atoll/consensus/linux"

func allocate(string, int64, int64) error { return linux.ErrNeeded }
