package policy

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
	"golang.org/x/text/unicode/norm"
)

// A group of the directory has two names: a short one, which others may share, and its distinguished name (DN).

// escapedInDN are the characters that mean something in a DN or in a pattern.
const escapedInDN = `,=+;"\<>#*?`

// LooksLikeDN reports whether a group's name has the form A=B,C=D. Of the directory's names, only DNs may have it.
func LooksLikeDN(name string) bool {
	_, value, _ := strings.Cut(name, "=")
	_, parent, _ := strings.Cut(value, ",")
	return strings.Contains(parent, "=")
}

// FoldDN returns the one spelling in which a DN is compared. ok is false unless it is a valid DN of at least two parts. As with
// FoldName, no decision of the state machine may depend on it.
func FoldDN(text string) (folded string, ok bool) {
	dn, err := ldap.ParseDN(text)
	if err != nil || len(dn.RDNs) < 2 {
		return "", false
	}
	var parts []string
	for _, part := range dn.RDNs {
		var pairs []string
		for _, pair := range part.Attributes {
			if !utf8.ValidString(pair.Value) {
				return "", false
			}
			pairs = append(pairs, foldDNText(pair.Type)+"="+foldDNText(pair.Value))
		}
		slices.Sort(pairs)
		parts = append(parts, strings.Join(pairs, "+"))
	}
	return strings.Join(parts, ","), true
}

// foldDNText writes an attribute's type or value in lower case, with escapes in hexadecimal.
func foldDNText(text string) string {
	text = lowerCase(norm.NFC.String(text))
	var folded strings.Builder
	for i, r := range text {
		isOuterSpace := r == ' ' && (i == 0 || i == len(text)-1)
		if !isOuterSpace && !isControl(r) && !strings.ContainsRune(escapedInDN, r) {
			folded.WriteRune(r)
			continue
		}
		for _, b := range []byte(string(r)) {
			fmt.Fprintf(&folded, `\%02x`, b)
		}
	}
	return folded.String()
}

// comparedGroup is compared for the name of a group, or a pattern for such names.
func comparedGroup(name string, ignoreCase bool) string {
	name = compared(name, ignoreCase)
	if !ignoreCase || !LooksLikeDN(name) || strings.Contains(name, "*") || isPlainDN(name) {
		return name
	}
	beginning, _, _ := strings.Cut(name, "=")
	prefix := name[:strings.LastIndexByte(beginning, ':')+1]
	if dn, ok := FoldDN(name[len(prefix):]); ok {
		return prefix + dn
	}
	return name
}

// isPlainDN reports whether FoldDN would change at most the case. That spares most DNs the parser, at each request.
func isPlainDN(name string) bool {
	for part := range strings.SplitSeq(name, ",") {
		attribute, value, _ := strings.Cut(part, "=")
		if strings.ContainsAny(attribute, escapedInDN+" ") || strings.ContainsAny(value, escapedInDN) || value != strings.TrimSpace(value) {
			return false
		}
	}
	return true
}

// mayMatchDN reports whether a pattern is meant for DNs too. One like ldap:*admins* must not match all groups below ou=admins.
func mayMatchDN(pattern string) bool {
	return LooksLikeDN(pattern) || strings.Trim(pattern[len(GroupPrefix(pattern)):], "*") == ""
}

// SameDN reports whether two subjects name one group by its DN, in whatever spelling.
func SameDN(a, b string) bool {
	first, firstIsGroup := GroupOf(a)
	second, secondIsGroup := GroupOf(b)
	return firstIsGroup && secondIsGroup && LooksLikeDN(first) && comparedGroup(first, true) == comparedGroup(second, true)
}

// RejoinDNs takes groups or subjects that were split at commas, and puts the parts of each DN together again.
func RejoinDNs(parts []string) []string {
	names := parts[:0:0]
	for _, part := range parts {
		if last := len(names) - 1; last >= 0 && continuesDN(names[last], part) {
			names[last] += "," + part
		} else {
			names = append(names, part)
		}
	}
	return names
}

func continuesDN(begun, part string) bool {
	if !strings.Contains(begun, ":") || !strings.Contains(begun, "=") {
		return false
	}
	attribute, _, isPair := strings.Cut(part, "=")
	return strings.HasSuffix(begun, `\`) || isPair && !strings.Contains(attribute, ":")
}
