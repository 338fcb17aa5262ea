//go:build !linux

package connection

import (
	"errors"
	"net/netip"
)

func (l *boundListener) ignoreNew() error { return errors.ErrUnsupported }

func (l *boundListener) ignoreNewTo([]netip.Addr) error { return errors.ErrUnsupported }

func isSending(netip.Addr) bool { return false }
