package policy

import (
	"fmt"
	"strings"
	"testing"

	pb "google.golang.org/protobuf/proto"
)

func TestPrefixedPatterns(t *testing.T) {
	tags := strings.Fields("1.2.0 v1.2.0 1.2.0_build.5 1.2.0-rc.1 1.2 01.2.0 release-1 pre-release-1 main maintenance")
	for text, want := range map[string]string{
		"semver:stable":         "1.2.0 v1.2.0 1.2.0_build.5",
		"semver:any":            "1.2.0 v1.2.0 1.2.0_build.5 1.2.0-rc.1",
		"regex:release-.*":      "release-1",
		"regex:^release-\\d+$":  "release-1",
		"regex:main|release-.*": "release-1 main",
		"regex:(?i)MAIN":        "main",
		"semver:1.x":            "is unknown",
		"regex:":                "give a regular expression",
		"regex:a)|(b":           "unexpected )",
		"regex:(?!main).*":      "no lookahead",
		"regex:\\pL+":           "without Unicode classes",
		"^v[0-9]+$":             "write 'regex:^v[0-9]+$'",
	} {
		pattern, err := parseTagPattern(text)
		var matched []string
		for _, tag := range tags {
			if err == nil && pattern.matches(tag) {
				matched = append(matched, tag)
			}
		}
		if got := strings.Join(matched, " "); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s matches %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestDoubts(t *testing.T) {
	for rule, want := range map[string]string{
		`[team/app], tags: ["release-*", "1.*", "*.*.*", "regex:release-.*"]`: "",
		`[team/app], tags: ["release-.*"]`:                                    `matches no tag in team/app, and looks like a regular expression, but a dot stands for itself here: write "release-*" or "regex:release-.*"`,
		`[team/app], tags: ["v*"]`:                                            "not 1.2.0 either: semver:any",
		`["team/.*"], tags: ["*"]`:                                            `"team/.*" is no regular expression`,
		`[other], tags: ["release-*"]`:                                        "matches no tag in other",
	} {
		doubts := NewDoubts(mustParse(t, "{rules: [], immutable: [{repositories: "+rule+"}]}"))
		if doubts.Enter("team/app") {
			_ = doubts.See("1.2.0") && doubts.See("release-1")
		}
		if got := strings.Join(doubts.Warnings("tag"), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %s\nwant %s", rule, got, want)
		}
	}
}

func TestRetentionByLabelsAndGroups(t *testing.T) {
	const text = `{rules: [], retention: [{repositories: [app], expire-by-label: true, keep: {newest-of: [{tags: ["pr-*"], newest: 2}], labels: [keep, "stage=prod*"]}}]}`
	p := mustParse(t, text)
	again := mustParse(t, string(Format(p)))
	if p.Text, again.Text = nil, nil; !pb.Equal(p, again) {
		t.Errorf("formatted, it is %v", again)
	}
	r := Compile(p).Retention("app")
	got := fmt.Sprint(r.ExpiryRules, r.NewestOf[0].Has("pr-1"), r.KeepsLabel("keep", ""), r.KeepsLabel("stage", "production"), r.KeepsLabel("stage", "test"))
	if got != "[1] true true true false" {
		t.Error(got)
	}
	for rule, want := range map[string]string{
		`keep: {labels: ["stage = prod"]}`:   "without spaces",
		`keep: {newest-of: [{tags: ["a"]}]}`: "has no newest",
		`expire-by-label: quay`:              "true or false",
		`expire-by-label: false`:             "it says nothing",
	} {
		if _, err := Parse([]byte("{rules: [], retention: [{repositories: [app], " + rule + "}]}")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", rule, err, want)
		}
	}
}

func TestGain(t *testing.T) {
	by := func(rule string) *Compiled { return Compile(mustParse(t, "rules: [{"+rule+"}]")) }
	earlier, ann := by(`subjects: ["group:a"], repositories: ["team/**"], rights: [push]`), Subject{Kind: User, Name: "ann", Groups: []string{"a"}}
	for rule, want := range map[string]string{
		`subjects: [authenticated], repositories: ["team/app"], rights: [pull]`: "",
		`subjects: ["group:a"], repositories: [team], rights: [bypass-gates]`:   "bypass-gates in team",
		`subjects: ["user:bob"], repositories: ["**"], rights: [admin]`:         "",
		`subjects: [authenticated], repositories: ["**"], rights: [pull]`:       "pull in **",
		`subjects: ["group:a"], repositories: ["**"], rights: [admin]`:          "operate the cluster",
	} {
		if got := by(rule).Gain(ann, earlier); got != want {
			t.Errorf("%s: %q, want %q", rule, got, want)
		}
	}
}
