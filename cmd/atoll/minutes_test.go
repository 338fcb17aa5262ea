package main

import (
	"fmt"
	"strings"
	"testing"
)

const doubtOfMinutes = " is 6m, and m stands for minutes: if you mean months, write 180d"

func TestConfigCheckQuestionsMinutes(t *testing.T) {
	names := []string{"collect.grace", "collect.untagged", "collect.events", "retention.history", "retention.trail", "retention.notice", "backup.keep-for"}
	for _, name := range names {
		file := folderOf(t, "f.yaml", name+": 6m\nparity: -1") + "/f.yaml" // The warnings come with errors too.
		var out strings.Builder
		if err := run(t.Context(), []string{"config", "check", file}, &out, &out); err == nil || !strings.Contains(out.String(), name+doubtOfMinutes) {
			t.Errorf("%s: %v: %s", name, err, &out)
		}
	}
}

func TestMinutesAreQuestionedWhereTheyDelete(t *testing.T) {
	s := startSite(t, 1, withLogins)
	s.as("root", s.atoll("robot add root --group admins"))
	file := func(text string) string { return folderOf(t, "f.yaml", text) + "/f.yaml" }

	s.refused("cluster settings set collect.untagged 6m", doubtOfMinutes)
	s.says("cluster apply --dry-run -f "+file("settings: {retention.history: 6m}"), "retention.history"+doubtOfMinutes)
	s.says("cluster settings set retention.history 6m", "retention.history"+doubtOfMinutes)
	s.has("the page", s.http(200, "GET", "/ui/settings", ""), "retention.history"+doubtOfMinutes)
	s.says("cluster settings set retention.history 1h30m", "!minutes")
	s.says("gc --skip-grace --spare 6m --dry-run", "spare"+doubtOfMinutes)

	const rules = `retention: [{repositories: ["team/**"], keep: {pushed-within: 6m, pulled-within: 6m}, untagged-after: 6m}]`
	all := []string{"keep.pushed-within" + doubtOfMinutes, "keep.pulled-within" + doubtOfMinutes, "untagged-after" + doubtOfMinutes}
	s.atoll("project add team")
	s.says("cluster apply --dry-run --force -f "+file(fmt.Sprintf("policy:\n  rules: []\n  %s\n", rules)), all...)
	s.says("cluster apply --dry-run -f "+file(fmt.Sprintf("projects:\n  team:\n    rules:\n      %s\n", rules)),
		all...)
	s.says("project rules team "+file(rules), all...)
	s.says("policy set --dry-run "+file("rules: []\n"+rules), all...)
}
