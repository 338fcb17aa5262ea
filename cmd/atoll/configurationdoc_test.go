package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/settings"
)

//go:generate go test -run ^TestConfigurationPage$ . -write-configuration

var writeConfiguration = flag.Bool("write-configuration", false, "have TestConfigurationPage write the tables of docs/configuration.md")

// settingsTable matches a table of settings below the line that names its group.
var settingsTable = regexp.MustCompile(`(?m)^(<!-- settings: (\S+) -->\n)(?:\|.*\n)*`)

// TestConfigurationPage compares the tables of docs/configuration.md with the settings of the code.
func TestConfigurationPage(t *testing.T) {
	file := filepath.Join("..", "..", "docs", "configuration.md")
	content := filetest.Read(t, file)
	rows := settingRows()
	page := settingsTable.ReplaceAllStringFunc(content, func(table string) string {
		match := settingsTable.FindStringSubmatch(table)
		found := rows[match[2]]
		delete(rows, match[2])
		return match[1] + "| setting | flag, environment variable | default | what |\n|-|-|-|-|\n" + strings.Join(found, "")
	})
	for group := range rows {
		t.Errorf("docs/configuration.md needs a line <!-- settings: %s -->", group)
	}
	if page == content {
		return
	}
	if !*writeConfiguration {
		t.Fatal("docs/configuration.md is out of date: run go generate ./cmd/atoll")
	}
	if err := os.WriteFile(file, []byte(page), 0o644); err != nil {
		t.Fatal(err)
	}
}

// settingRows returns the rows of each group: a section of the configuration file, or "node" for keys outside of sections.
func settingRows() map[string][]string {
	rows := map[string][]string{}
	defaults := config.Values(settings.DefaultConfig())
	for _, s := range config.Settings() {
		group, _, inSection := strings.Cut(s.Key, ".")
		if !inSection {
			group = "node"
		}
		usage, value, _ := strings.Cut(s.Usage, " (default: ")
		value = strings.TrimSuffix(value, ")")
		if given := defaults[s.Key]; given != nil {
			value = "`" + s.Kind.Format(given) + "`"
		}
		rows[group] = append(rows[group], fmt.Sprintf("| `%s` | `--%s`, `%s` | %s | %s |\n", s.Key, s.Flag(), s.Environment(), value, usage))
	}
	return rows
}
