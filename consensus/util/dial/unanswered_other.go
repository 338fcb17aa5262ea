//go:build !linux

package dial

import (
	"net"
	"time"
)

// BoundSilence does nothing: the kernel's own limit, which is minutes, applies.
func BoundSilence(net.Conn, time.Duration) {}

// Unacknowledged can't ask this kernel, and returns 0.
func Unacknowledged(net.Conn) (count int, ok bool) { return 0, true }
