package retention

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/family"
	"github.com/atollregistry/atoll/metadata/policy"
)

const day = 24 * time.Hour

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func ago(days int) time.Time { return now.Add(-time.Duration(days) * day) }

// digest and about make a digest, and a tag of cosign, from a short name.
func digest(name string) string { return fmt.Sprintf("sha256:%064x", name) }
func about(name string) string  { return strings.Replace(digest(name), ":", "-", 1) + ".sig" }

// readable undoes both in a text.
func readable(text string) string {
	return regexp.MustCompile(`sha256[:-][0-9a-f]{64}`).ReplaceAllStringFunc(text, func(found string) string {
		name, _ := hex.DecodeString(found[len("sha256:"):])
		return strings.TrimLeft(string(name), "\x00")
	})
}

func tag(name, image string, pushed int) Tag {
	return Tag{Name: name, Digest: digest(image), Pushed: ago(pushed)}
}

func image(name string, children ...string) Image {
	made := Image{Digest: digest(name), Pushed: ago(100)}
	for _, child := range children {
		made.Children = append(made.Children, digest(child))
	}
	return made
}

func referrer(name, subject string) Image {
	return Image{Digest: digest(name), Subject: digest(subject), Pushed: ago(100)}
}

// rulesOf reads rules for the repository app, which are separated by semicolons.
func rulesOf(t testing.TB, rules string) *policy.Retention {
	t.Helper()
	text := "rules: []\nretention:\n- {repositories: [other], keep: {newest: 1000}}\n"
	for rule := range strings.SplitSeq(rules, ";") {
		text += "- {repositories: [app], " + rule + "}\n"
	}
	p, err := policy.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return policy.Compile(p).Retention("app")
}

// amd64Of has an index state that its first entry is for amd64.
func amd64Of(index Image) Image {
	index.Platforms = family.Platforms{index.Children[0]: {{OS: "linux", Architecture: "amd64"}}}
	return index
}

// decided returns what goes, with what, and since how many days.
func decided(rules *policy.Retention, tags []Tag, images []Image) string {
	var all []string
	for _, d := range Decide(rules, tags, images, now) {
		all = append(all, fmt.Sprintf("%s<%s=%d", d.Reference(), d.With, now.Sub(d.Since)/day))
	}
	return strings.ReplaceAll(readable(strings.Join(all, " ")), "<=", "=")
}

func TestDecide(t *testing.T) {
	t.Parallel()
	three, abc := []Tag{tag("v1", "A", 30), tag("b", "B", 20), tag("c", "C", 10)}, []Image{image("A"), image("B"), image("C")}
	releases := []Tag{tag("1-amd64", "X", 31), tag("1", "A", 30), tag("2-amd64", "Y", 21), tag("2", "B", 20), tag("3-amd64", "Z", 11), tag("3", "C", 10)}
	ofReleases := []Image{image("X"), amd64Of(image("A", "X")), image("Y"), amd64Of(image("B", "Y")), image("Z"), amd64Of(image("C", "Z"))}
	for _, test := range []struct {
		name, rules string
		tags        []Tag
		images      []Image
		// want has what goes, with what, and since how many days.
		want string
	}{
		{"newest", "keep: {newest: 1}", three, abc, "v1=20 b=10 A=20 B=10"},
		{"fewer than newest", "keep: {newest: 3}", three, abc, ""},
		{"pushed within", "keep: {pushed-within: 14d}", three, abc, "v1=16 b=6 A=16 B=6"},
		{"any part keeps", `keep: {newest: 1, tags: ["v*"]}`, three, abc, "b=10 B=10"},
		{"any rule keeps", `keep: {newest: 1}; keep: {pushed-within: 25d}`, three, abc, "v1=5 A=5"},
		{"a rule without keep takes no tag", "untagged-after: 1d", three, abc, ""},
		{"nor does it keep one", "untagged-after: 1d; keep: {newest: 2}", three, abc, "v1=10 A=10"},
		{"keep takes nothing untagged", "keep: {newest: 1}", nil, abc, ""},
		{"the longest time counts", "untagged-after: 90d; untagged-after: 7d", nil, abc[:1], "A=10"},
		{"immutable", "keep: {pushed-within: 1d}", []Tag{{Name: "a", Digest: digest("A"), Immutable: true}}, abc[:1], ""},
		{"a tag has its own push", "keep: {pushed-within: 7d}", []Tag{tag("a", "A", 9), tag("b", "A", 1)}, abc[:1], "a=2"},
		{"and its own pull", "keep: {pulled-within: 7d}", []Tag{tag("a", "A", 9), {Name: "b", Digest: digest("A"), Pulled: ago(1)}}, []Image{{Digest: digest("A"), Pulled: ago(1)}}, "a=9"},
		{"a pull by digest keeps tags", "keep: {pulled-within: 7d}", three[:1], []Image{{Digest: digest("A"), PulledByDigest: ago(1)}}, ""},
		{"also of a platform", "keep: {pulled-within: 7d}", three[:1], []Image{image("A", "X"), {Digest: digest("X"), PulledByDigest: ago(1)}}, ""},
		{"an image in use outlives its tag", "keep: {pushed-within: 1d}, untagged-after: 7d", three[:1], []Image{{Digest: digest("A"), Pulled: ago(1)}}, "v1=29"},
		{"untagged since its last pull", "untagged-after: 7d", nil, []Image{{Digest: digest("A"), Pulled: ago(6)}, {Digest: digest("B"), Pulled: ago(8)}, {Digest: digest("C"), Untagged: ago(6)}}, "B=1"},
		{"children go with their last index", "keep: {newest: 1}, untagged-after: 1d", three[:2], []Image{image("A", "X", "Y"), image("B", "Y", "missing"), image("X"), image("Y")}, "v1=20 A=20 X<A=20"},
		{"signatures stay with their subject", "keep: {newest: 1}, untagged-after: 1d", []Tag{three[0], tag(about("X"), "S", 2)}, []Image{image("A", "X"), image("X"), image("S"), referrer("R", "X")}, ""},
		{"and go with it", "untagged-after: 90d", []Tag{tag(about("A"), "S", 50)}, []Image{image("A"), image("S"), referrer("R", "A")}, "A.sig<A=10 A=10 S<A=10 R<A=10"},
		{"a signature for another repository", "keep: {newest: 1}", []Tag{tag(about("Z"), "B", 50), three[0]}, abc[:2], ""},
		{"a signature that nobody reads", "keep: {newest: 1}, untagged-after: 7d", []Tag{tag(about("Z"), "A", 50)}, abc[:1], "Z.sig=43 A=43"},
		{"a tag after its own digest", "keep: {newest: 1}", []Tag{three[0], tag(about("B"), "B", 5)}, abc[:2], "v1=5 A=5"},
		{"tags of platforms take no place", "keep: {newest: 2}", releases, ofReleases, "1-amd64=10 1=10 X=10 A=10"},
		{"also without their index", "keep: {newest: 2}", releases[:5], ofReleases[:5], ""},
		{"and stay with their index", `keep: {tags: ["1"]}`, releases[:4], ofReleases[:4], "2-amd64=20 2=20 Y=20 B=20"},
		{"the index of a job goes with its release", "keep: {newest: 1}", three[:2], []Image{image("A", "X", "Y"), image("B", "Z"), image("J", "X"), image("K", "Z"), image("X"), image("Y"), image("Z")}, "v1=20 A=20 J<A=20 X<A=20 Y<A=20"},
		{"a circle", "untagged-after: 1d", []Tag{tag(about("X"), "A", 50)}, []Image{image("A", "X"), image("X")}, ""},
	} {
		if got := decided(rulesOf(t, test.rules), test.tags, test.images); got != test.want {
			t.Errorf("%s: %q goes, want %q", test.name, got, test.want)
		}
	}
}
