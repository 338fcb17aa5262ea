//go:build !linux

package shortage

import (
	"os"

	"github.com/atollregistry/atoll/consensus/linux"
)

func allocate(*os.File, int64, int64) error { return linux.ErrNeeded }
