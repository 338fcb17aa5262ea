package main

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

// maxPictureBytes keeps the repository small.
const maxPictureBytes = 64 << 10

// TestPictures takes all pictures anew.
func TestPictures(t *testing.T) {
	needtest.Slow(t, "takes a cluster and a browser")
	folder := t.TempDir()
	err := run(t.Context(), []string{"-write", folder, "-listen", "127.0.0.1:" + strconv.Itoa(proctest.FreePort(t))})
	if errors.Is(err, browsertest.ErrNoBrowser) {
		needtest.Missing(t, err.Error())
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pictures {
		for _, path := range []string{filepath.Join(folder, p.file), filepath.Join("../../docs", p.file)} {
			if info, err := os.Stat(path); err != nil || info.Size() > maxPictureBytes || info.Size() < maxPictureBytes/16 {
				t.Errorf("%s: %v, %v", path, info, err)
			}
		}
	}
}
