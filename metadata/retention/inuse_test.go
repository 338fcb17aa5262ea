package retention

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/family"
)

func changed(made Image, change func(*Image)) Image {
	change(&made)
	return made
}

func pulled(made Image, days int) Image {
	return changed(made, func(i *Image) { i.Pulled = ago(days) })
}

func retired(made Image, days int) Image {
	return changed(made, func(i *Image) { i.Retired, i.Untagged = ago(days), ago(days) })
}

func unwanted(made Image) Image { return changed(made, func(i *Image) { i.Unwanted = true }) }

func TestUseKeepsAnImage(t *testing.T) {
	t.Parallel()
	const newest = "keep: {newest: 1}"
	two := []Tag{tag("a", "A", 60), tag("b", "B", 50)}
	downloaded := changed(image("X"), func(i *Image) { i.Downloaded = true })
	published := changed(image("X"), func(i *Image) { i.FormerTags = []family.FormerTag{{Name: "stable"}} })
	for _, test := range []struct {
		name, rules string
		tags        []Tag
		images      []Image
		want        string
	}{
		{"a pulled image outlives its tag", newest, two, []Image{pulled(image("A"), 29), image("B")}, "a=50"},
		{"for 30 days", newest, two, []Image{pulled(image("A"), 31), image("B")}, "a=50 A=1"},
		{"also once the tag is gone", newest, two[1:], []Image{retired(pulled(image("A"), 29), 20), image("B")}, ""},
		{"and then goes", newest, two[1:], []Image{retired(pulled(image("A"), 32), 20), image("B")}, "A=2"},
		{"unless it was restored", newest, two[1:], []Image{changed(retired(image("A"), 40), func(i *Image) { i.Untagged = ago(3) }), image("B")}, ""},
		{"one whose tag has moved on stays", newest, two[1:], []Image{pulled(image("A"), 90), image("B")}, ""},
		{"untagged-after states another time", newest + ", untagged-after: 7d", two, []Image{pulled(image("A"), 9), image("B")}, "a=50 A=2"},
		{"so does pulled-within", "keep: {newest: 1, pulled-within: 7d}", two, []Image{pulled(image("A"), 9), image("B")}, "a=50 A=2"},
		{"but only for its own rule", newest + "; keep: {pulled-within: 7d}", two, []Image{pulled(image("A"), 9), image("B")}, "a=50"},
		{"a rule by image", "keep: {newest: 1, by-image: true}, untagged-after: 1d", two[1:], []Image{retired(pulled(image("A"), 9), 5), image("B")}, ""},
		{"a pull of a job's index keeps the whole image", newest, two, []Image{pulled(image("J", "X"), 9), image("A", "X", "Y"), image("B"), image("X"), image("Y")}, "a=50"},
		{"a platform that ran before its index", newest, two, []Image{image("A", "X", "Y"), image("B"), downloaded, image("Y")}, "a=50 A=50 Y<A=50"},
		{"a platform that had a tag of its own", newest, two, []Image{image("A", "X", "Y"), image("B"), published, image("Y")}, "a=50 A=50 Y<A=50"},
	} {
		if got := decided(rulesOf(t, test.rules), test.tags, test.images); got != test.want {
			t.Errorf("%s: %q goes, want %q", test.name, got, test.want)
		}
	}
}

func TestWithoutARuleOnlyTheUnwantedGo(t *testing.T) {
	t.Parallel()
	rules := rulesOf(t, "keep: {newest: 10}")
	rules.CollectAfter = 90 * day
	images := []Image{
		unwanted(image("A")), image("B"), unwanted(image("I", "X", "Y", "Z")), unwanted(image("X")), image("Y"), unwanted(image("Z")), image("K", "Z"),
		unwanted(changed(image("C"), func(i *Image) { i.Running = true })), unwanted(changed(image("D"), func(i *Image) { i.Pushed = ago(80) })),
	}
	if got, want := decided(rules, nil, images), "A=10 I=10 X<I=10"; got != want {
		t.Errorf("%q goes, want %q", got, want)
	}
}

// buildx pushes each platform as an index with its provenance, and a release lists the entries of those.
func TestTagsOfPlatformsStayAndGoWithTheirRelease(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{"-amd64", ".amd64", "-linux-amd64", "_x86_64"} {
		var tags []Tag
		var images []Image
		for i, version := range []string{"1", "2", "3"} {
			job := tag(version+suffix, "J"+version, 30-10*i)
			job.Pushed = job.Pushed.Add(-time.Minute)
			tags = append(tags, job, tag(version, "R"+version, 30-10*i))
			images = append(images, amd64Of(image("J"+version, "X", "P"+version)), amd64Of(image("R"+version, "X", "P"+version, "Y")), image("P"+version))
		}
		got := decided(rulesOf(t, "keep: {newest: 2}"), tags, append(images, image("X"), image("Y")))
		if want := "1" + suffix + "=10 1=10 J1=10 R1=10 P1<J1=10"; got != want {
			t.Errorf("%q goes, want %q", got, want)
		}
	}
}

// A run has taken release 1, whose platform X somebody had promoted. The next run takes nothing more.
func TestAPromotedPlatformTakesNoPlaceOnceItsReleaseIsGone(t *testing.T) {
	t.Parallel()
	promoted := changed(image("X"), func(i *Image) { i.FormerTags = []family.FormerTag{{Name: "1-amd64", Taken: true}} })
	tags := []Tag{tag("2", "R", 20), tag("stable", "X", 10)}
	images := []Image{amd64Of(image("R", "Y", "Z")), image("Y"), image("Z"), promoted}
	if got := decided(rulesOf(t, "keep: {newest: 1}"), tags, images); got != "" {
		t.Errorf("%q goes", got)
	}
}
