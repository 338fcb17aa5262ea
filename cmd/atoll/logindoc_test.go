package main

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// TestLoginSettings: a node starts with each of the settings in docs/login.md, as far as that can be said without its files.
func TestLoginSettings(t *testing.T) {
	checked := 0
	for _, block := range fenced(manualPage(t, "login.md"), "yaml") {
		if strings.HasPrefix(block, "rules:") {
			continue
		}
		checked++
		file := filetest.Temp(t, "{name: n1, data: /data, bootstrap: true, registry: {plain-http: true}}\n---\n"+block)
		wantValidSettings(t, block, "--config="+file)
	}
	if checked < 5 {
		t.Errorf("the page has %d settings", checked)
	}
}
