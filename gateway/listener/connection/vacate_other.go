//go:build !linux

package connection

import "net/netip"

// isSending is for Linux only.
func isSending(netip.Addr, int) bool { return false }
