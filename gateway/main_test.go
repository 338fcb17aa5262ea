package gateway

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/atollregistry/atoll/node/nodetest/ramdisk"
)

// TestMain looks for goroutines that are left over.
func TestMain(m *testing.M) {
	ramdisk.Use()
	goleak.VerifyTestMain(m)
}
