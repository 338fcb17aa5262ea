package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// Every command that docs/access.md shows is one, with those flags and as many
// arguments.
func TestAccessDocumentationShowsCommands(t *testing.T) {
	page := filetest.Read(t, "../../docs/access.md")
	shown := regexp.MustCompile("`atoll ([^`\n|>]+)").FindAllStringSubmatch(page, -1)
	blocks := strings.Join(fenced(page, "sh"), "\n")
	shown = append(shown, regexp.MustCompile(`(?m)^atoll ([^\n|>#]+)`).FindAllStringSubmatch(blocks, -1)...)
	checked := 0
	for _, match := range shown {
		line := strings.NewReplacer("[", "", "]", "", "...", "").Replace(match[1])
		root := newRootCommand()
		cmd, rest, err := root.Find(strings.Fields(line))
		if err != nil || cmd == root {
			t.Errorf("atoll %s: no such command (%v)", line, err)
			continue
		}
		if err := cmd.ParseFlags(rest); err != nil {
			t.Errorf("atoll %s: %v", line, err)
			continue
		}
		args := cmd.Flags().Args()
		if len(args) == 0 && strings.Contains(cmd.Use, " ") {
			continue // the command is only named
		}
		if err := cmd.ValidateArgs(args); err != nil {
			t.Errorf("atoll %s: %v", line, err)
		}
		checked++
	}
	if checked < 15 {
		t.Errorf("only %d of %d commands were checked", checked, len(shown))
	}
}
