//go:build !linux

package flow

import "syscall"

// readSocket knows nothing here.
func readSocket(syscall.RawConn) (socketState, bool) { return socketState{}, false }
