package yamltext

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// decorated matches a value in the quotes of a word processor, or in those of Markdown.
var decorated = regexp.MustCompile("^([" + curlyQuotes + "].*[" + curlyQuotes + "]|`.*`)$")

func isInvisible(r rune) bool { return r != ' ' && (unicode.IsSpace(r) || unicode.Is(unicode.Cf, r)) }

// DoubtValue warns of what pasting may have left around a value. That is no error, since a password can have any characters.
// The warning begins with what, and does not repeat the value.
func DoubtValue(what, value string) (warnings []string) {
	first, _ := utf8.DecodeRuneInString(value)
	last, _ := utf8.DecodeLastRuneInString(value)
	switch {
	case strings.Contains(value, "\n") && textfile.IsFence(value):
		return []string{what + " begins with a code fence of a Markdown page: remove it, unless it belongs to it"}
	case decorated.MatchString(value):
		return []string{what + " is in curly quotes or backticks, which count as part of it: remove them, unless they belong to it"}
	case isInvisible(first) || isInvisible(last):
		return []string{what + " begins or ends with a tab, a special space or an invisible character: remove that, unless it belongs to it"}
	}
	return nil
}

// DoubtValues returns the first warnings of CheckSpaces and DoubtValue for the keys and values of a text.
func DoubtValues(text string) (warnings []string) {
	roots, _ := Documents(text) // Its reader reports the error.
	if err := CheckSpaces(roots...); err != nil {
		warnings = append(warnings, err.Error())
	}
	for _, scalar := range plainScalars(roots) {
		warnings = append(warnings, DoubtValue(fmt.Sprintf("a value on line %d", scalar.Line), scalar.Value)...)
	}
	return warnings[:min(len(warnings), maxLookalikes)]
}

// falseSyntax matches what would end a key, or begin an item or a comment, if its space were a plain one.
var falseSyntax = regexp.MustCompile(`(:|^-)\p{Zs}|\p{Zs}#`)

// CheckSpaces finds valid YAML in which a special space has joined a value with its key or comment. The error does not repeat the value.
func CheckSpaces(nodes ...*yaml.Node) error {
	for _, scalar := range plainScalars(nodes) {
		if falseSyntax.MatchString(scalar.Value) {
			return fmt.Errorf("line %d: a special space beside a colon, a dash or a # makes one text of both sides: use a plain space, or quotes", scalar.Line)
		}
	}
	return nil
}

// plainScalars returns the keys and values that have no straight quotes. The others count as meant.
func plainScalars(nodes []*yaml.Node) (scalars []*yaml.Node) {
	for _, node := range nodes {
		if node.Kind == yaml.ScalarNode && node.Style == 0 {
			scalars = append(scalars, node)
		}
		scalars = append(scalars, plainScalars(node.Content)...)
	}
	return scalars
}
