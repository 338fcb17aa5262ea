package retention

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
)

// described is a tag with an image of its own. Times are days ago, and 0 is unknown.
type described struct {
	name                   string
	arrived, pushed, built int
	copied                 bool
	content                Content
}

func TestAgeAndLabels(t *testing.T) {
	t.Parallel()
	copied := func(name string, arrived, pushed, built int) described {
		return described{name: name, arrived: arrived, pushed: pushed, built: built, copied: true}
	}
	here := func(name string, arrived int, content Content) described {
		return described{name: name, arrived: arrived, content: content}
	}
	for _, test := range []struct {
		name, rules string
		tags        []described
		// want has the tags that go, since how many days, and their doubts.
		want string
	}{
		{"by the push at the source", "keep: {newest: 1}", []described{copied("1.10", 3, 50, 90), copied("1.9", 2, 60, 90)}, "1.9=2"},
		{"which counts before the build", "keep: {newest: 1}", []described{copied("a", 3, 50, 90), copied("b", 2, 60, 80)}, "b=2!built_later"},
		{"else by the build", "keep: {newest: 1}", []described{copied("1.10", 3, 0, 90), copied("1.9", 2, 0, 80)}, "1.10=2!higher_version"},
		{"else by version", "keep: {newest: 1}", []described{copied("1.10", 4, 0, 0), copied("1.8", 3, 0, 0), copied("1.9", 2, 0, 0)}, "1.8=2 1.9=2"},
		{"one build time for all", "keep: {newest: 1}", []described{copied("1.10", 3, 0, 90), copied("1.9", 2, 0, 90)}, "1.9=2"},
		{"a build after the arrival", "keep: {newest: 1}", []described{copied("1.10", 4, 0, 0), copied("1.9", 3, 0, 1)}, "1.9=3"},
		{"a later push is newer", "keep: {newest: 1}", []described{copied("1.10", 3, 0, 0), here("main", 1, Content{})}, "1.10=1!higher_version"},
		{"a later copy of an old tag is not", "keep: {newest: 1}", []described{copied("a", 1, 50, 0), here("b", 9, Content{})}, "a=1"},
		{"copies with and without times", "keep: {newest: 1}", []described{copied("a", 3, 0, 90), copied("b", 3, 0, 80), copied("c", 2, 0, 0), copied("d", 2, 0, 0)}, "a=3 c=2"},
		{"an unread copy takes no place", "keep: {newest: 1}", []described{{name: "a", arrived: 1, copied: true, content: Content{Unread: true}}, copied("b", 2, 0, 80)}, ""},
		{"the newest of a pattern", `keep: {newest-of: [{tags: ["pr-*"], newest: 1}, {tags: ["semver:any"], newest: 1}]}`,
			[]described{here("1.0.0", 9, Content{}), here("1.1.0", 8, Content{}), here("pr-1", 7, Content{}), here("pr-2", 6, Content{}), here("x", 5, Content{})}, "1.0.0=8 pr-1=6 x=5"},
		{"a label", "keep: {labels: [keep]}", []described{here("a", 9, Content{Kept: true}), here("b", 9, Content{Unread: true}), here("c", 9, Content{})}, "c=9"},
		{"expiry alone", "expire-by-label: true", []described{here("a", 9, Content{ExpiresAfter: 7 * day}), here("b", 9, Content{ExpiresAfter: 14 * day}), here("c", 9, Content{})}, "a=2"},
		{"expiry needs a rule", "keep: {pushed-within: 30d}", []described{here("a", 9, Content{ExpiresAfter: day})}, ""},
		{"keep wins over expiry", "expire-by-label: true; keep: {newest: 1}", []described{here("a", 9, Content{ExpiresAfter: 14 * day}), here("b", 8, Content{ExpiresAfter: day})}, ""},
	} {
		var tags []Tag
		var images []Image
		known := func(days int) time.Time { return map[bool]time.Time{true: ago(days)}[days > 0] }
		for _, d := range test.tags {
			d.content.Built = known(d.built)
			tags = append(tags, Tag{Name: d.name, Digest: digest(d.name), Pushed: ago(d.arrived), Copied: d.copied, FirstPushed: known(d.pushed)})
			images = append(images, Image{Digest: digest(d.name), Content: d.content})
		}
		var got []string
		for _, d := range Decide(rulesOf(t, test.rules), tags, images, now) {
			if d.Tag != "" {
				got = append(got, strings.TrimSuffix(fmt.Sprintf("%s=%d!%s", d.Tag, now.Sub(d.Since)/day, d.Doubt), "!"))
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: %q goes, want %q", test.name, got, test.want)
		}
	}
}

func TestSignaturesOfAnotherRepository(t *testing.T) {
	t.Parallel()
	for exists, want := range map[bool]int{true: 0, false: 3} {
		signed, bundle := tag(about("Z"), "S", 50), referrer("R", "Z")
		signed.SubjectExists, bundle.SubjectExists = exists, exists
		if got := Decide(rulesOf(t, "keep: {newest: 1}, untagged-after: 1d"), []Tag{signed}, []Image{image("S"), bundle}, now); len(got) != want {
			t.Errorf("the image exists: %t, and %v go", exists, got)
		}
	}
}

func TestARestoredTagStaysForAWeek(t *testing.T) {
	t.Parallel()
	rules := &policy.Retention{Newest: 1, TagRules: []int{1}}
	now := time.Now()
	for days, want := range map[time.Duration]int{6: 0, 8: 1} {
		tags := []Tag{
			{Name: "old", Digest: "a", Pushed: now.Add(-days * day), Restored: true, Copied: true, FirstPushed: now.Add(-90 * day)},
			{Name: "new", Digest: "b", Pushed: now.Add(-20 * day)},
		}
		if got := Decide(rules, tags, nil, now); len(got) != want || want > 0 && got[0].Tag != "old" {
			t.Errorf("%d days after the restore, %v go", days, got)
		}
	}
}
