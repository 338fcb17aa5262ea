package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// Each command that reads YAML names what was pasted with it. TestTypedFilesAreExplainedAlike has those that need a node.
func TestYAMLReadersNameTheCause(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pasted.yaml")
	for text, cause := range map[string]string{
		"rules:\n\t- a: b\n":        "line 2 has a tab",
		"rules:\n\u00a0 - a: b\n":   "line 2 has an invisible character or a special space (U+00A0)",
		"```yaml\nrules: []\n```\n": "line 1 is a code fence",
	} {
		filetest.Write(t, file, text)
		for _, args := range [][]string{
			{"config", "check", file},
			{"config", "show", "--auth-issuers=" + text},
			{"cluster", "bench", "compare", "pull", "--registries", file},
		} {
			if _, err := runCommand(t, args...); err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("%q: %v, want %q", args, err, cause)
			}
		}
	}
}
