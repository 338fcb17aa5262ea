//go:build !linux

package connection

import "errors"

// ignoreNew is for Linux only.
func (l *boundListener) ignoreNew() error { return errors.ErrUnsupported }
