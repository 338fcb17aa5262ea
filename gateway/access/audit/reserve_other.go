//go:build !linux

package audit

import "os"

func reserve(*os.File) error { return nil }
