package family

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func parsePlatform(text string) Platform {
	words := append(strings.Split(text, "/"), "")
	return Platform{words[0], words[1], words[2]}.normal()
}

func TestSpellings(t *testing.T) {
	t.Parallel()
	spelt := map[string]string{
		"linux/amd64":    "amd64 AMD64 x86_64 x86-64 x64 linux-amd64 linux_amd64 linuxamd64 linux.amd64",
		"linux/amd64/v3": "amd64 AMD64 x86_64 x86-64 x64 linux-amd64 linux_amd64 linuxamd64 linux.amd64 amd64v3",
		"linux/arm64/v8": "arm64 aarch64 arm64v8 arm64-v8 linux-arm64 linux_arm64_v8",
		"linux/arm/v7":   "arm armv7 arm32v7 arm-v7 linux-arm-v7 armhf armv7l arm7",
		"linux/arm/v6":   "arm armv6 arm32v6 armel",
		"linux/386":      "386 i386 i686 x86",
		"linux/riscv64":  "riscv64",
		"linux/ppc64le":  "ppc64le ppc64el",
		"windows/amd64":  "amd64 AMD64 x86_64 x86-64 x64 windows-amd64",
	}
	all := []string{"", "linux", "prod", "v8", "amd64-debug", "alpine"}
	for _, words := range spelt {
		all = append(all, strings.Fields(words)...)
	}
	for platform, own := range spelt {
		for _, words := range all {
			if want := slices.Contains(strings.Fields(own), words); spells(words, parsePlatform(platform)) != want {
				t.Errorf("%q spells %s: %t, want %t", words, platform, !want, want)
			}
		}
	}
}

func TestReadPlatforms(t *testing.T) {
	t.Parallel()
	got := ReadPlatforms([]byte(`{"manifests": [
		{"digest": "a", "platform": {"os": "linux", "architecture": "arm", "variant": "v6"}},
		{"digest": "a", "platform": {"os": "linux", "architecture": "arm"}},
		{"digest": "b", "platform": {"os": "linux", "architecture": "arm64", "variant": "v8"}},
		{"digest": "c", "platform": {"os": "unknown", "architecture": "unknown"}},
		{"digest": "d"}]}`))
	if want := "map[a:[{linux arm v6} {linux arm v7}] b:[{linux arm64 }]]"; fmt.Sprint(got) != want {
		t.Errorf("the platforms are %v, want %s", got, want)
	}
}

// manifests is a Repository, in the order of the pushes.
type manifests []*Manifest

func (all manifests) Manifest(digest string) (*Manifest, error) {
	for _, m := range all {
		if m.Digest == digest {
			return m, nil
		}
	}
	return nil, nil
}

func (all manifests) Indexes(digest string) (indexes []string, _ error) {
	for _, m := range all {
		if slices.Contains(m.Parts, digest) {
			indexes = append(indexes, m.Digest)
		}
	}
	return indexes, nil
}

// parseManifests reads manifests between semicolons. Each is a digest, and then words: +PART for an entry, whose platform is its
// name, ~TAG for a former tag, !TAG for one that was taken, "downloaded", or a tag.
func parseManifests(text string) (all manifests) {
	for line := range strings.SplitSeq(text, ";") {
		words := strings.Fields(line)
		m := &Manifest{Digest: words[0], Pushed: time.Unix(int64(len(all)), 0), Platforms: Platforms{}}
		for _, word := range words[1:] {
			switch rest := word[1:]; {
			case word == "downloaded":
				m.Downloaded = true
			case word[0] == '+':
				m.Parts = append(m.Parts, rest)
				if strings.HasSuffix(rest, "64") {
					m.Platforms[rest] = []Platform{parsePlatform("linux/" + rest)}
				}
			case word[0] == '~', word[0] == '!':
				m.FormerTags = append(m.FormerTags, FormerTag{rest, word[0] == '!'})
			default:
				m.Tags = append(m.Tags, word)
			}
		}
		all = append(all, m)
	}
	return all
}

func TestMembership(t *testing.T) {
	t.Parallel()
	// Each asks about the first manifest. want has its indexes, the tags of its platform, and whether it is a release.
	for _, test := range []struct{ name, manifests, want string }{
		{"a plain part", "amd64; I 1 +amd64", "[I] map[] false"},
		{"a suffix", "amd64 1-amd64; I 1 +amd64", "[I] map[1-amd64:[I]] false"},
		{"a prefix", "amd64 amd64_1.2; I 1.2 +amd64", "[I] map[amd64_1.2:[I]] false"},
		{"a promotion", "amd64 prod-sha-4f2a; I sha-4f2a +amd64", "[I] map[] true"},
		{"a variant of the software", "amd64 1-alpine; I 1 +amd64", "[I] map[] true"},
		{"another entry's platform", "amd64 1-arm64; I 1 +amd64 +arm64", "[I] map[] true"},
		{"another index's name", "amd64 2-amd64; I 1 +amd64; J 2 +arm64", "[I] map[] true"},
		{"a tag that has moved on", "amd64 ~stable; I 1 +amd64", "[I] map[] true"},
		{"tags that have moved on together", "amd64 ~latest-amd64; I ~latest +amd64", "[I] map[latest-amd64:[I]] false"},
		{"a shared platform", "amd64 1-amd64 2-amd64; I 1 +amd64; J 2 +amd64", "[I J] map[1-amd64:[I] 2-amd64:[J]] false"},
		{"a tag that has gone with an earlier index", "amd64 !1-amd64; J 2 +amd64", "[J] map[] false"},
		{"an own tag that a rule has taken", "amd64 !prod; J 2 +amd64", "[J] map[] true"},
		{"a download", "amd64 downloaded; I 1 +amd64", "[I] map[] true"},
		{"an entry without a platform", "files 1-amd64; I 1 +files", "[I] map[] true"},
		{"the index of a job", "J +amd64 +provenance; I 1 +amd64 +provenance +arm64", "[I] map[] false"},
		{"with its platform's tag", "J 1.amd64 +amd64 +provenance; I 1 +amd64 +provenance +arm64", "[I] map[1.amd64:[I]] false"},
		{"listed as a whole", "J 1-amd64 +amd64 +provenance; I 1 +J", "[I] map[1-amd64:[I]] false"},
		{"with two platforms", "J 1-amd64 +amd64 +arm64; I 1 +amd64 +arm64", "[I] map[] true"},
		{"with an entry of its own", "J +amd64 +provenance; I 1 +amd64 +arm64", "[] map[] false"},
		{"beside a twin without a name", "J +amd64; I +amd64", "[] map[] false"},
	} {
		all := parseManifests(test.manifests)
		found, err := MembershipOf(all, all[0])
		if got := fmt.Sprint(found.Indexes(), found.PlatformTags, found.IsRelease); got != test.want || err != nil {
			t.Errorf("%s: %s, want %s: %v", test.name, got, test.want, err)
		}
	}
}

func TestLaterIndexIsAJobOnlyWithThePlatformsTag(t *testing.T) {
	t.Parallel()
	for later, want := range map[string]string{"J": "[]", "J prod": "[]", "J 1-arm64": "[]", "J 1-amd64": "[I]", "J ~1-amd64": "[I]"} {
		all := parseManifests("I 1 +amd64 +arm64; " + later + " +amd64")
		if found, err := MembershipOf(all, all[1]); fmt.Sprint(found.MergedBy) != want || err != nil {
			t.Errorf("%s is merged by %v, want %s: %v", later, found.MergedBy, want, err)
		}
	}
}

func TestAttestationsAreNoPlatforms(t *testing.T) {
	stated := ReadPlatforms([]byte(`{"manifests": [{"digest": "image", "platform": {"os": "linux", "architecture": "amd64"}}, {"digest": "bare"},
		{"digest": "provenance", "platform": {"os": "unknown", "architecture": "unknown"}},
		{"digest": "sbom", "platform": {"os": "linux", "architecture": "unknown"}}]}`))
	if len(stated) != 1 || len(stated["image"]) != 1 {
		t.Errorf("the index states %v, want only the platform of its image", stated)
	}
}
