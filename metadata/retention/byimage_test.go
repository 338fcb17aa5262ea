package retention

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
)

func TestRulesByImage(t *testing.T) {
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	before := func(days int) time.Time { return now.AddDate(0, 0, -days) }
	tags := []Tag{{Name: "latest", Digest: "A", Pushed: before(2)}, {Name: "v2", Digest: "A", Pushed: before(3)}, {Name: "v1", Digest: "B", Pushed: before(4)}, {Name: "pr", Digest: "C", Pushed: before(5)}}
	images := []Image{
		{Digest: "A", Pushed: before(3)}, {Digest: "B", Pushed: before(4)}, {Digest: "C", Pushed: before(5)},
		{Digest: "U", Pushed: before(1), Untagged: before(1), SourcePushed: before(50)}, {Digest: "V", Pushed: before(40), Untagged: before(40)},
	}
	const rule = `{repositories: ["**"], `
	for rules, want := range map[string]string{
		`keep: {newest: 2}`:                                                  "v1 pr B C",
		`keep: {newest: 2, by-image: true}`:                                  "pr C",
		`keep: {tags: [latest], by-image: true}`:                             "v1 pr B C",
		`keep: {tags: ["not:v*"]}`:                                           "v2 v1 B",
		`keep: {newest: 2, by-image: true}, untagged-after: 9d`:              "pr C U V",
		`keep: {newest: 2, by-image: true}}, ` + rule + `untagged-after: 9d`: "pr U V",
		`untagged-after: 9d, newest-untagged: 1`:                             "U",
		`keep: {by-image: true}`:                                             "error: keep is empty",
		`keep: {newest: 1}, newest-untagged: 1`:                              "error: add untagged-after",
		`keep: {tags: ["not:not:v*"]}`:                                       "error: has a ':'",
	} {
		parsed, err := policy.Parse([]byte("rules: []\nretention: [" + rule + rules + "}]"))
		if fault, fails := strings.CutPrefix(want, "error: "); fails || err != nil {
			if !fails || err == nil || !strings.Contains(err.Error(), fault) {
				t.Errorf("%s: %v, want %s", rules, err, want)
			}
			continue
		}
		var gone []string
		for _, d := range Decide(policy.Compile(parsed).Retention("app"), tags, images, now) {
			if gone = append(gone, d.Reference()); d.Digest == "U" && d.Since.Before(before(1)) {
				t.Errorf("%s: U may go since %s, before it arrived, so it gets no notice", rules, d.Since)
			}
		}
		if got := strings.Join(gone, " "); got != want {
			t.Errorf("%s: %q go, want %q", rules, got, want)
		}
	}
}

func TestGoingByImageTakesNothingFromOtherRules(t *testing.T) {
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	before := func(days int) time.Time { return now.AddDate(0, 0, -days) }
	images := []Image{{Digest: "A", Pushed: before(9)}, {Digest: "B", Pushed: before(5)}}
	retagged := []Tag{{Name: "stable", Digest: "A", Pushed: before(1)}, {Name: "v1", Digest: "A", Pushed: before(9)}, {Name: "v2", Digest: "B", Pushed: before(5)}}
	undated := slices.Clone(retagged)
	for i, name := range []string{"1.0", "3.0", "2.0"} {
		undated[i].Name, undated[i].Copied = name, true
	}
	const rule = `{repositories: ["**"], `
	for rules, c := range map[string]struct {
		tags  []Tag
		stays string
	}{
		`keep: {newest-of: [{tags: ["v*"], newest: 1}]}}, ` + rule + `keep: {tags: [other], by-image: true}`: {retagged, "v2"},
		`keep: {newest: 1, by-image: true}`: {undated, "3.0"},
	} {
		parsed, err := policy.Parse([]byte("rules: []\nretention: [" + rule + rules + "}]"))
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(Decide(policy.Compile(parsed).Retention("app"), c.tags, images, now), func(d Decision) bool { return d.Tag == c.stays }) {
			t.Errorf("%s: %s goes", rules, c.stays)
		}
	}
}

func TestRelatedImagesGoWithTheirIndex(t *testing.T) {
	now := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	pushed := now.AddDate(0, 0, -9)
	hex := strings.Repeat("a", 64)
	index := "sha256:" + hex
	images := []Image{
		{Digest: index, Children: []string{"platform"}, Pushed: pushed},
		{Digest: "referrer", Subject: index, Pushed: pushed},
		{Digest: "detached", Subject: "elsewhere", Pushed: pushed},
	}
	tags := []Tag{{Name: "v1", Digest: index, Pushed: pushed}, {Name: "sbom", Digest: "referrer", Pushed: pushed}}
	for name, digest := range map[string]string{"v1-amd64": "platform", "sha256-" + hex + ".sig": "signature", "sha256-" + hex + ".att": "attestation"} {
		tags = append(tags, Tag{Name: name, Digest: digest, Pushed: pushed})
		images = append(images, Image{Digest: digest, Pushed: pushed})
	}
	for kept, want := range map[string]int{"v1": 0, "v2": len(tags) + len(images) - 1} {
		gone := Decide(&policy.Retention{TagRules: []int{1}, Tags: []string{kept}, ByImage: true, UntaggedAfter: time.Hour}, tags, images, now)
		if len(gone) != want || slices.ContainsFunc(gone, func(d Decision) bool { return d.Digest == "detached" }) {
			t.Errorf("keeping %s lets go %+v", kept, gone)
		}
	}
}
