package inventory

import (
	"cmp"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// Filters are stored, and have what these functions return. So they may change only together with a new field for the filter.

// foldName returns the form in which names are compared. Python's packages are the same with "-", "_" and ".".
func foldName(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '_' || r == '.':
			return '-'
		case 'A' <= r && r <= 'Z':
			return r + 'a' - 'A'
		}
		return r
	}, name)
}

// namesOf returns the names by which a package is found, with the version that goes with each: its own, and that of its source or
// its Maven artifact, which may be empty.
func namesOf(p *proto.ListedPackage) [2]struct{ name, version string } {
	other, version := p.GetSourceName(), p.GetVersion()
	version = cmp.Or(p.GetSourceVersion(), version)
	switch packages.Type(p.GetType()) {
	case packages.Maven:
		_, other, _ = strings.Cut(p.GetName(), ":")
	case packages.Go:
		if p.GetName() == "stdlib" {
			other = "go"
		}
	default:
	}
	return [2]struct{ name, version string }{{p.GetName(), p.GetVersion()}, {other, version}}
}

// bareVersion returns a version without an epoch or a leading "v".
func bareVersion(version string) string {
	if epoch, rest, found := strings.Cut(version, ":"); found && strings.Trim(epoch, "0123456789") == "" {
		version = rest
	}
	return strings.TrimPrefix(version, "v")
}

// versionBegins reports whether a bare version is another one, or goes on after it with a new part: 3.0 begins 3.0.1 and 3.0.1 begins
// 3.0.1-2 and 3.0.1k, but not 3.0.11.
func versionBegins(version, beginning string) bool {
	rest, found := strings.CutPrefix(version, beginning)
	return found && (rest == "" || beginning == "" || !isDigit(rest[0]) || !isDigit(beginning[len(beginning)-1]))
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// threeNumbers returns the beginning of a bare version like 3.0.1-2, or nothing if it does not begin with three numbers.
func threeNumbers(version string) string {
	end := 0
	for part := range 3 {
		if part > 0 {
			if end == len(version) || version[end] != '.' {
				return ""
			}
			end++
		}
		begin := end
		for end < len(version) && isDigit(version[end]) {
			end++
		}
		if end == begin {
			return ""
		}
	}
	return version[:end]
}

// wish is a package that somebody looks for, by folded name and bare version. The version may be empty.
type wish struct{ name, version string }

func newWish(name, version string) wish { return wish{foldName(name), bareVersion(version)} }

func (w wish) matches(p *proto.ListedPackage) bool {
	for _, named := range namesOf(p) {
		if len(named.name) == len(w.name) && foldName(named.name) == w.name && versionBegins(bareVersion(named.version), w.version) {
			return true
		}
	}
	return false
}

// keys returns what a filter has if its list has the package.
func (w wish) keys() []filterKey {
	keys := []filterKey{keyOf(w.name)}
	if numbers := threeNumbers(w.version); numbers != "" {
		keys = append(keys, keyOf(w.name+"@"+numbers))
	}
	return keys
}
