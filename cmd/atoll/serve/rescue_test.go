package serve

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestRescueAsksForTheNodesSettings(t *testing.T) {
	dir := t.TempDir()
	if _, err := runCommand(t, "rescue", "--data", dir); !errors.Is(err, errNotTheNodesSettings) {
		t.Errorf("with only a data folder: %v", err)
	}
	file := filepath.Join(dir, "atoll.yaml")
	filetest.Write(t, file, "name: n1\n")
	if _, err := runCommand(t, "rescue", "--data", dir, "--config", file); err == nil || !strings.Contains(err.Error(), "registry.tls") {
		t.Errorf("with a file that lacks settings: %v", err)
	}
}
