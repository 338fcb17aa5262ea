package family

import (
	"cmp"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/platforms"
)

// Platform is an operating system and an architecture, in containerd's normal form.
type Platform struct{ OS, Architecture, Variant string }

// Platforms has what an index states for the digests that it lists. One image may serve several, as for arm/v6 and arm/v7.
type Platforms map[string][]Platform

// All returns the platforms of all entries, in no order.
func (p Platforms) All() (all []Platform) {
	for _, some := range p {
		all = append(all, some...)
	}
	return all
}

// ReadPlatforms reads the content of an index. Attestations, and entries that state no platform, are left out.
func ReadPlatforms(content []byte) Platforms {
	var index struct {
		Manifests []struct {
			Digest   string
			Platform Platform
		}
	}
	_ = json.Unmarshal(content, &index) // The registry has checked the JSON when it was pushed.
	stated := Platforms{}
	for _, entry := range index.Manifests {
		if entry.Platform.OS != "" && entry.Platform.OS != "unknown" && entry.Platform.Architecture != "unknown" {
			stated[entry.Digest] = append(stated[entry.Digest], entry.Platform.normal())
		}
	}
	return stated
}

func (p Platform) normal() Platform {
	normal := platforms.Normalize(platforms.Platform{OS: p.OS, Architecture: p.Architecture, Variant: p.Variant})
	return Platform{normal.OS, normal.Architecture, normal.Variant}
}

// separators stand between a name and a platform, and between the words of a platform.
const separators = "-_."

// splits yields each way to read a tag as a name and some words, which stand after the name or before it.
func splits(tag string) iter.Seq2[string, string] {
	return func(yield func(name, words string) bool) {
		for at := range len(tag) {
			if strings.IndexByte(separators, tag[at]) < 0 {
				continue
			}
			before, after := tag[:at], tag[at+1:]
			if !yield(before, after) || !yield(after, before) {
				return
			}
		}
	}
}

// EndsInPlatform reports whether a tag ends or begins with one of some platforms, whatever the rest of it is.
func EndsInPlatform(tag string, among []Platform) bool {
	for _, words := range splits(tag) {
		if spellsAny(words, among) {
			return true
		}
	}
	return false
}

// variantWord matches the variant at the end of arm64v8, arm-v7, armv7l and arm7.
var variantWord = regexp.MustCompile(`^(?:(.+?)[-_.]?v([0-9])l?|(arm)[-_.]?([5-8]))$`)

// otherSpellings are the architectures that Docker's official images, Microsoft and Debian write otherwise than containerd knows.
var otherSpellings = map[string]string{"arm32": "arm", "x64": "amd64", "x86": "386", "i686": "386", "ppc64el": "ppc64le"}

func spellsAny(words string, among []Platform) bool {
	return slices.ContainsFunc(among, func(p Platform) bool { return spells(words, p) })
}

// spells reports whether words like linux-arm-v7 name a platform. They may leave out its operating system and its variant.
func spells(words string, p Platform) bool {
	words = strings.ToLower(words)
	if rest, found := strings.CutPrefix(words, p.OS); found {
		words = strings.TrimLeft(rest, separators)
	}
	architecture, variant := words, ""
	if match := variantWord.FindStringSubmatch(words); match != nil {
		architecture, variant = cmp.Or(match[1], match[3]), "v"+cmp.Or(match[2], match[4])
	}
	architecture = cmp.Or(otherSpellings[architecture], architecture)
	named := Platform{p.OS, architecture, variant}.normal()
	namesNoVariant := variant == "" && (named.Variant == "" || architecture == "arm") // containerd reads arm as arm/v7.
	return named == p || namesNoVariant && named.Architecture == p.Architecture
}
