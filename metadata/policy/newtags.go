package policy

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// A pattern that can't mean what was typed is refused where a person gives it, but not in Check: what is stored stays valid.

// countOrClass matches the parts of a regular expression in which a comma has a use.
var countOrClass = regexp.MustCompile(`\{\d+,\d*\}|\[[^\]]*\]`)

// tagCharacters are all that a tag can have.
const tagCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// checkMeaning refuses a regular expression that is a list, or that no tag can match. It ignores all other faults.
func checkMeaning(text string) error {
	if !strings.Contains(text, regexPrefix) || len(text) > MaxPatternBytes {
		return nil
	}
	if strings.Contains(countOrClass.ReplaceAllString(text, ""), ",") {
		return fmt.Errorf("pattern %q has a regular expression and a comma, which no tag has: "+
			"give each pattern by itself, or use | in the expression", text)
	}
	expression, isRegex := strings.CutPrefix(strings.TrimPrefix(text, notPrefix), regexPrefix)
	if !isRegex || unsteadySyntax.MatchString(expression) || wideEscape.MatchString(expression) {
		return nil
	}
	if parsed, err := syntax.Parse(expression, syntax.Perl); err == nil && !canMatchTag(parsed) {
		return fmt.Errorf("pattern %q requires a character that no tag has: "+
			"write it for the tag alone, which has letters, digits, '.', '_' and '-'", text)
	}
	return nil
}

// canMatchTag is false for an expression whose every match has a character that no tag has.
func canMatchTag(expression *syntax.Regexp) bool {
	switch expression.Op {
	case syntax.OpLiteral:
		return !slices.ContainsFunc(expression.Rune, func(c rune) bool { return !strings.ContainsRune(tagCharacters, c) })
	case syntax.OpCharClass:
		for span := range slices.Chunk(expression.Rune, 2) {
			if strings.ContainsFunc(tagCharacters, func(c rune) bool { return span[0] <= c && c <= span[1] }) {
				return true
			}
		}
		return false
	case syntax.OpAlternate:
		return slices.ContainsFunc(expression.Sub, canMatchTag)
	case syntax.OpRepeat:
		return expression.Min == 0 || canMatchTag(expression.Sub[0])
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		return !slices.ContainsFunc(expression.Sub, func(part *syntax.Regexp) bool { return !canMatchTag(part) })
	}
	return true
}

// meaningCheck returns checkMeaning for the patterns that some stored rules don't have yet.
func meaningCheck(stored *proto.Policy) func(text string) error {
	known := map[string]bool{}
	for _, pattern := range protections(stored) {
		known[pattern.text] = true
	}
	return func(text string) error {
		if known[text] {
			return nil
		}
		return checkMeaning(text)
	}
}
