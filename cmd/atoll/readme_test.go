package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// TestReadmeHasTheTestCommand: README.md tells people to run the tests as .ci/run does.
func TestReadmeHasTheTestCommand(t *testing.T) {
	readme := filetest.Read(t, filepath.Join("..", "..", "README.md"))
	script := filetest.Read(t, filepath.Join("..", "..", ".ci", "run"))
	const command = "go test ./..."
	if !strings.Contains(readme, "\n"+command+"\n") || !strings.Contains(script, " "+command+"\n") {
		t.Errorf("README.md and .ci/run must both run %s", command)
	}
}

func TestReadmeIsShort(t *testing.T) {
	const budget = 900
	if words := len(strings.Fields(manualPage(t, "../README.md"))); words > budget {
		t.Errorf("README.md has %d words, and may have %d", words, budget)
	}
}
