package main

import (
	"strings"
	"testing"
)

func TestConfigurationIgnoresTheCaseOfKeywords(t *testing.T) {
	file := folderOf(t, "a.yaml", "reads: AVAILABLE\nregistry: {plain-http: true}") + "/a.yaml"
	shown, err := runCommand(t, "config", "show", "--config", file, "--data", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(shown, "available") || strings.Contains(shown, "AVAILABLE") {
		t.Errorf("the configuration is shown as\n%s", shown)
	}
}
