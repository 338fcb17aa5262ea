package policy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// No tag has a colon, so a prefix tells these kinds of patterns from those with * and ?.
const (
	regexPrefix  = "regex:"
	semverPrefix = "semver:"
	// notPrefix precedes a pattern of any other kind.
	notPrefix = "not:"
)

// Semantic versions as tags have them: with or without a v, and with Helm's _ in place of the + before build metadata.
const (
	semverCore  = `v?(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)`
	semverPre   = `(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?`
	semverBuild = `(_[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?`
)

var semverPatterns = map[string]*regexp.Regexp{
	semverPrefix + "stable": regexp.MustCompile(`^` + semverCore + semverBuild + `$`),
	semverPrefix + "any":    regexp.MustCompile(`^` + semverCore + semverPre + semverBuild + `$`),
}

// unsteadySyntax finds what releases of Go may accept differently, and no tag needs: Unicode classes and named groups. All nodes
// must accept the same policies.
var unsteadySyntax = regexp.MustCompile(`\\[pP]|\(\?P?<|[^ -~]`)

// tagPattern matches tags.
type tagPattern struct {
	text string
	// expression is nil for a pattern with * and ?.
	expression *regexp.Regexp
	// negated says that it matches the tags that the rest of it does not.
	negated bool
}

func (p tagPattern) matches(tag string) bool {
	if p.expression != nil {
		return p.expression.MatchString(tag) != p.negated
	}
	return matchGlob(p.text, tag) != p.negated
}

func matchesAnyTag(patterns []tagPattern, tag string) bool {
	return slices.ContainsFunc(patterns, func(pattern tagPattern) bool { return pattern.matches(tag) })
}

func parseTagPattern(text string) (tagPattern, error) {
	if rest, negated := strings.CutPrefix(text, notPrefix); negated && !strings.HasPrefix(rest, notPrefix) && len(text) <= MaxPatternBytes {
		pattern, err := parseTagPattern(rest)
		pattern.negated = true
		return pattern, err
	}
	switch expression, isRegex := strings.CutPrefix(text, regexPrefix); {
	case isRegex && len(text) <= MaxPatternBytes:
		return parseRegex(text, expression)
	case semverPatterns[text] != nil:
		return tagPattern{text: text, expression: semverPatterns[text]}, nil
	case strings.HasPrefix(text, semverPrefix):
		return tagPattern{}, fmt.Errorf("pattern %q is unknown: semver:stable matches versions like 1.2.0 and v1.2.0, semver:any also 1.2.0-rc.1", text)
	case strings.ContainsAny(text, `[]{}()^$+|\`) && len(text) <= MaxPatternBytes:
		return tagPattern{}, fmt.Errorf("pattern %q looks like a regular expression: write '%s%s', or a pattern with only * and ?", text, regexPrefix, text)
	}
	if err := checkPattern(text); err != nil {
		return tagPattern{}, err
	}
	if kind, rest, found := strings.Cut(text, ":"); found && slices.Contains([]string{"re", "regexp"}, strings.ToLower(kind)) {
		return tagPattern{}, fmt.Errorf("pattern %q has an unknown prefix: write '%s%s'", text, regexPrefix, rest)
	}
	for _, c := range text {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.ContainsRune("._-*?", c)) {
			return tagPattern{}, fmt.Errorf("pattern %q has a %q: tags have letters, digits, '.', '_' and '-', and patterns also * and ?", text, c)
		}
	}
	return tagPattern{text: text}, nil
}

func parseRegex(text, expression string) (tagPattern, error) {
	if expression == "" || unsteadySyntax.MatchString(expression) {
		return tagPattern{}, fmt.Errorf("pattern %q: give a regular expression in ASCII, without Unicode classes and named groups", text)
	}
	if _, err := regexp.Compile(expression); err != nil { // alone, so that it can't close the group below
		return tagPattern{}, fmt.Errorf("pattern %q: %w (the syntax is RE2, which has no lookahead and no backreferences)", text, err)
	}
	whole, err := regexp.Compile(`^(?:` + expression + `)$`)
	if err != nil {
		return tagPattern{}, fmt.Errorf("pattern %q: %w", text, err)
	}
	return tagPattern{text: text, expression: whole}, nil
}

func compileTags(texts []string) []tagPattern { return compilePatterns(texts, parseTagPattern) }

// HasPrefixedPatterns reports whether a policy has patterns like regex:... or semver:any, which releases before 0.3.0 refuse.
func HasPrefixedPatterns(p *proto.Policy) bool {
	return slices.ContainsFunc(protections(p), func(one *protection) bool {
		return strings.HasPrefix(one.text, regexPrefix) || strings.HasPrefix(one.text, semverPrefix) || strings.HasPrefix(one.text, notPrefix)
	})
}
