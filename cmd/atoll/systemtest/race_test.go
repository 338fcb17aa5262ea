package systemtest

import (
	"debug/buildinfo"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// startDevWithRaceDetector starts a cluster whose program has the race detector. The test fails if a node finds a data race, also
// one that is killed afterwards.
func startDevWithRaceDetector(t *testing.T) *devCluster {
	t.Helper()
	needtest.Programs(t, "gcc")
	dir := t.TempDir()
	path, reports := filepath.Join(dir, "atoll"), filepath.Join(dir, "race")
	build(t, "../../../.ci/test", "--program", path)
	info, err := buildinfo.ReadFile(path)
	must(t, err)
	if !slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Fatal("the program was built without the race detector")
	}

	t.Cleanup(func() {
		files, err := filepath.Glob(reports + ".*") // Each process appends its id to the name.
		must(t, err)
		for _, file := range files {
			report := filetest.ReadBytes(t, file)
			t.Errorf("a node has a data race:\n%s", report)
		}
	})
	return startDevOf(t, path, append(os.Environ(), "GORACE=atexit_sleep_ms=0 log_path="+reports), t.TempDir())
}
