package link

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/node/nodetest/ramdisk"
)

func TestMain(m *testing.M) {
	ramdisk.Use()
	goleak.VerifyTestMain(m, goleak.Cleanup(disktest.End))
}
