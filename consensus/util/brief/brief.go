// Package brief shortens lists and texts for messages, logs and records.
package brief

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// List returns the first limit entries. If there are others, it adds an entry that counts them in the given format, such as
// "and %d more". It does not change the entries.
func List(entries []string, limit int, format string) []string {
	if len(entries) <= limit {
		return entries
	}
	return append(slices.Clone(entries[:limit]), fmt.Sprintf(format, len(entries)-limit))
}

// Join joins the first limit entries and counts the others, as in "a, b and 3 more".
func Join(entries []string, limit int, separator string) string {
	if len(entries) <= limit {
		return strings.Join(entries, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(entries[:limit], separator), len(entries)-limit)
}

// Cut returns the first limit bytes of a text, without those that are not valid UTF-8.
func Cut(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// Text cuts a text that has more than limit bytes, and appends the ellipsis. It returns any other text unchanged.
func Text(text string, limit int, ellipsis string) string {
	if len(text) <= limit {
		return text
	}
	return Cut(text, limit) + ellipsis
}

// OneLine replaces each character that is not printable with a space.
func OneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}
