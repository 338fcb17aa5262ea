//go:build !linux

package inventory

import "syscall"

// endingWithThread does nothing here, since nodes run only on Linux.
func endingWithThread() *syscall.SysProcAttr { return nil }

func machineMemory() int64 { return 0 }
