package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestReadmeHasTheTestCommand: README.md tells people to run the tests as .ci/run does.
func TestReadmeHasTheTestCommand(t *testing.T) {
	readme, err := os.ReadFile(filepath.Join("..", "..", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile(filepath.Join("..", "..", ".ci", "run"))
	if err != nil {
		t.Fatal(err)
	}
	const command = "go test ./..."
	if !strings.Contains(string(readme), "\n"+command+"\n") || !strings.Contains(string(script), " "+command+"\n") {
		t.Errorf("README.md and .ci/run must both run %s", command)
	}
}

func TestReadmeIsShort(t *testing.T) {
	const budget = 900
	if words := len(strings.Fields(manualPage(t, "../README.md"))); words > budget {
		t.Errorf("README.md has %d words, and may have %d", words, budget)
	}
}
