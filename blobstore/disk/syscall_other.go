//go:build !linux

package disk

import (
	"os"

	"github.com/atollregistry/atoll/consensus/util/linux"
)

// No node runs here. See package linux.

func writeVector(*os.File, [][]byte) error              { return linux.ErrNeeded }
func startWriteback(*os.File, int64, int64, bool) error { return linux.ErrNeeded }
func openDirect(string) (*os.File, error)               { return nil, linux.ErrNeeded }
func readBlocks(*os.File, []byte, int64) (int, error)   { return 0, linux.ErrNeeded }
func beginDirect(*os.File) error                        { return linux.ErrNeeded }
func endDirect(*os.File) error                          { return linux.ErrNeeded }
func dropFromCache(*os.File, int64, int64)              {}
func willRead(*os.File, int64, int64)                   {}
func isInMemory(*os.File, int64) bool                   { return false }
