package policy

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Bounds on the size of regular expressions once they are compiled, in instructions. Memory and the time of a match follow that size,
// and a repetition multiplies it. They hold for what people write, but not in Check: what is stored stays valid.
const (
	maxRegexSize        = 2500
	maxProjectRegexSize = 20_000
	maxPolicyRegexSize  = 200_000
	// baseRegexSize stands for what even the shortest one takes.
	baseRegexSize = 10
)

// wideEscape finds characters above \xFF. To ignore the case of a range of them, the parser visits each one.
var wideEscape = regexp.MustCompile(`\\x\{0*[1-9A-Fa-f][0-9A-Fa-f]{2}`)

// CheckNewTags refuses a pattern for tags that is invalid, is too costly, or can't mean what was typed. ParseTags refuses only
// invalid ones, since the others may be stored.
func CheckNewTags(text string) error {
	r := &reader{checkMeaning: checkMeaning}
	return r.checkTags(text)
}

// checkAddedTags refuses the patterns of entries that are added to stored rules likewise. project is empty for the policy.
func checkAddedTags(project string, stored, added *proto.Policy) error {
	r := &reader{project: project, checkMeaning: meaningCheck(stored)}
	for _, pattern := range protections(added) {
		r.at(0, "", r.checkMeaning(pattern.text))
		r.at(0, "", r.countRegex(pattern.text))
	}
	return r.err()
}

// checkTags compiles a pattern only if the rules can afford it.
func (r *reader) checkTags(text string) error {
	if r.checkMeaning != nil {
		if err := r.checkMeaning(text); err != nil {
			return err
		}
	}
	if err := r.countRegex(text); err != nil {
		return err
	}
	return checkTags(text)
}

// countRegex adds a pattern to the size of those that were read, and refuses it beyond the bounds. It ignores all other faults.
func (r *reader) countRegex(text string) error {
	expression, isRegex := strings.CutPrefix(strings.TrimPrefix(text, notPrefix), regexPrefix)
	if !isRegex || len(text) > MaxPatternBytes || unsteadySyntax.MatchString(expression) {
		return nil
	}
	if wideEscape.MatchString(expression) {
		return fmt.Errorf("pattern %q names a character that no tag has: use only ASCII", text)
	}
	size := baseRegexSize
	if parsed, err := syntax.Parse(expression, syntax.Perl); err == nil {
		size += regexSize(parsed)
	}
	if size > maxRegexSize {
		return fmt.Errorf("pattern %q compiles to about %d instructions, more than %d: write + or * instead of large counts in braces", text, size, maxRegexSize)
	}
	most := maxPolicyRegexSize
	if r.project != "" {
		most = maxProjectRegexSize
	}
	r.regexSize += size
	if r.regexSize > most {
		return fmt.Errorf("with pattern %q, the regular expressions compile to more than %d instructions together: "+
			"write + or * instead of counts in braces, or use patterns with only * and ?", text, most)
	}
	return nil
}

// regexSize estimates the instructions of an expression without compiling it. A class with many ranges counts as several.
func regexSize(expression *syntax.Regexp) int {
	parts := 0
	for _, part := range expression.Sub {
		parts += regexSize(part)
	}
	switch expression.Op {
	case syntax.OpLiteral:
		return len(expression.Rune)
	case syntax.OpCharClass:
		return 1 + len(expression.Rune)/16
	case syntax.OpConcat:
		return parts
	case syntax.OpRepeat:
		optional := max(expression.Max-expression.Min, 1)
		return parts*max(expression.Min, expression.Max, 1) + optional
	default:
		return parts + len(expression.Sub) + 1
	}
}
