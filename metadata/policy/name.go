package policy

import (
	"strings"
	"unicode"

	"golang.org/x/text/secure/precis"
	"golang.org/x/text/unicode/norm"
)

// FoldName returns the form in which names of users, robots and groups are compared. Names of accounts and in password
// files are the same regardless of case, width and spaces (RFC 8266). Names from other issuers have a prefix and so a
// colon; their case matters, since an issuer's subjects may differ in nothing else, and only Unicode's different
// spellings of one letter are the same. ok is false for a name that can only be compared byte by byte.
//
// Unicode's tables grow, so two releases may fold differently: no decision of the state machine may depend on this.
func FoldName(name string) (folded string, ok bool) {
	if isFolded(name) {
		return name, true
	}
	if len(name) > longestName { // no valid name, and slow to fold
		return name, false
	}
	if strings.Contains(name, ":") {
		return norm.NFC.String(name), true
	}
	folded, err := precis.Nickname.CompareKey(name)
	if err != nil || strings.Contains(folded, ":") { // A wide colon must not become an issuer's prefix.
		return name, false
	}
	return folded, true
}

// FoldCase returns a name from a directory in lower case, apart from the prefix up to the first colon. A capital that shares its small
// letter with another one, as the Turkish dotted I does, stays as it is: a directory may tell them apart.
func FoldCase(name string) string {
	colon := strings.IndexByte(name, ':') + 1
	lower := lowerCase(name[colon:])
	if lower == name[colon:] {
		return name
	}
	return name[:colon] + lower
}

func lowerCase(text string) string {
	return strings.Map(func(r rune) rune {
		if small := unicode.ToLower(r); small != r && unicode.ToUpper(small) == r {
			return small
		}
		return r
	}, text)
}

// compared returns the form in which a name is looked up among the rules.
func compared(name string, ignoreCase bool) string {
	name, _ = FoldName(name)
	if ignoreCase {
		return FoldCase(name)
	}
	return name
}

// isFolded reports whether a name has only visible ASCII characters, none of them upper case, with single spaces
// between them. Most names do, and need no look at Unicode's tables, which takes 100 times as long.
func isFolded(name string) bool {
	for i := range len(name) {
		c := name[i]
		isBetween := c == ' ' && i > 0 && i < len(name)-1 && name[i-1] != ' '
		if !isBetween && (c <= ' ' || c > '~' || 'A' <= c && c <= 'Z') {
			return false
		}
	}
	return true
}

// matchName reports whether a name matches a pattern. Colons and slashes separate both into parts: * matches any
// characters within a part, and ** at the end everything that follows.
func matchName(pattern, name string) bool {
	for pattern != anyElements {
		p, n := endOfPart(pattern), endOfPart(name)
		if !matchGlob(pattern[:p], name[:n]) {
			return false
		}
		if p == len(pattern) || n == len(name) {
			return p == len(pattern) && n == len(name)
		}
		if pattern[p] != name[n] {
			return false
		}
		pattern, name = pattern[p+1:], name[n+1:]
	}
	return true
}

func endOfPart(name string) int {
	if end := strings.IndexAny(name, ":/"); end >= 0 {
		return end
	}
	return len(name)
}

// FoldSubject returns a subject as policies compare it, whatever somebody types at login.
func FoldSubject(subject string) string {
	kind, name, _ := strings.Cut(subject, ":")
	name, _ = FoldName(name)
	return kind + ":" + name
}
