package main

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func manualPage(t *testing.T, name string) string {
	t.Helper()
	return filetest.Read(t, "../../docs/"+name)
}

func TestOverviewOfPerformanceStaysShort(t *testing.T) {
	const budget = 2000
	if words := len(strings.Fields(manualPage(t, "performance.md"))); words > budget {
		t.Errorf("docs/performance.md has %d words, and may have %d", words, budget)
	}
}

// featureEntries returns the paths in the table of features.
func featureEntries(t *testing.T) map[string]bool {
	_, table, _ := strings.Cut(manualPage(t, "contributing/architecture.md"), "\n| feature ")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n|")
	layers := strings.Split(rows[0], "|")
	entries := map[string]bool{}
	for _, row := range rows[1:] {
		cells := strings.Split(row, "|")
		if len(cells) != len(layers) {
			t.Fatalf("the row %q does not have one cell for each layer", cells[0])
		}
		for column, cell := range cells {
			for _, entry := range codeSpan.FindAllString(cell, -1) {
				entries[path.Join(strings.TrimSpace(layers[column]), strings.Trim(entry, "`"))] = true
			}
		}
	}
	return entries
}

func TestEveryPackageBelongsToAFeature(t *testing.T) {
	entries := featureEntries(t)
	for entry := range entries {
		if found, err := fs.Glob(os.DirFS("../.."), entry); err != nil || len(found) == 0 {
			t.Errorf("docs/contributing/architecture.md names %s, which does not exist", entry)
		}
	}
	for _, p := range listPackages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		inProduct := matches(`cmd/atoll|node|gateway|metadata|blobstore|consensus`, name) && !matches(harnesses, name)
		if inProduct && !entries[name] {
			t.Errorf("add %s to the table of features in docs/contributing/architecture.md", name)
		}
	}
}
