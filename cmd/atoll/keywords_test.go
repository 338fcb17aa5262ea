package main

import "testing"

func TestSettingsIgnoreTheCaseOfKeywords(t *testing.T) {
	s := startSite(t, 1)
	s.apply("settings: {projects.public: FALSE, retention.paused: Yes}", "", "2 changes made")
	s.apply("settings: {projects.public: false, retention.paused: true}", "", "nothing to change")
	file := folderOf(t, "a.yaml", "reads: AVAILABLE\nregistry: {plain-http: true}") + "/a.yaml"
	shown, err := runCommand(t, "config", "show", "--config", file, "--data", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s.has("the configuration", shown, "available", "!AVAILABLE")
}
