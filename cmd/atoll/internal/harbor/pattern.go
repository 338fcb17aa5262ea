package harbor

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
)

// maxAlternatives bounds what the braces of one pattern stand for.
const maxAlternatives = 64

// pattern is one of Harbor's "doublestar" patterns. It has * and ? within an element of a name, ** for whole elements, classes like
// [0-9], and alternatives like {a,b}.
type pattern struct {
	// alternatives are the patterns without braces that it stands for.
	alternatives []string
	expression   *regexp.Regexp
}

var (
	// plainSyntax is an alternative that is understood: no escapes, no empty elements, and only simple classes.
	plainSyntax = regexp.MustCompile(`^` + plainElement + `(/` + plainElement + `)*$`)
	braces      = regexp.MustCompile(`[{][^{}]*[}]`)
	// unusable finds a character that no tag or repository has. A space after a comma is the usual one.
	unusable = regexp.MustCompile(`[^\w.*?/\[\]^-]`)
)

const plainElement = `([\w.*?-]|\[\^?([\w.](-[\w.])?)+\])+`

// parsePattern returns nil for a pattern of which it is not certain what Harbor makes of it.
func parsePattern(text string) *pattern {
	text = cmp.Or(text, "**")
	alternatives := expand(text)
	if alternatives == nil || strings.Contains(text, `\`) || hasQuirks(text) || hidesShorter(alternatives) {
		return nil
	}
	p := &pattern{}
	var expressions []string
	for _, alternative := range alternatives {
		switch {
		case alternative == "", unusable.MatchString(alternative) && !strings.Contains(alternative, "["): // It matches nothing.
		case !plainSyntax.MatchString(alternative), strings.Contains(alternative, "***"):
			return nil
		default:
			p.alternatives, expressions = append(p.alternatives, alternative), append(expressions, expressionOf(alternative, "[^/]"))
		}
	}
	var err error
	if p.expression, err = regexp.Compile(`^(?:` + strings.Join(expressions, "|") + `)$`); err != nil {
		return nil
	}
	return p
}

// expand resolves braces. It returns nil if they are nested, don't pair up, or stand for too much.
func expand(text string) (all []string) {
	before, rest, found := strings.Cut(text, "{")
	options, after, closed := strings.Cut(rest, "}")
	if strings.Contains(before, "}") || found && !closed || strings.Contains(options, "{") {
		return nil
	}
	if !found {
		return []string{text}
	}
	tails := expand(after)
	for option := range strings.SplitSeq(options, ",") {
		for _, tail := range tails {
			if all = append(all, before+option+tail); len(all) > maxAlternatives {
				return nil
			}
		}
	}
	return all
}

// hasQuirks reports whether Harbor may do something else with braces than try each option. It does with options that can be empty,
// with a ** that begins one, and with slashes and ** in braces that are only a part of the pattern.
func hasQuirks(text string) bool {
	for _, group := range braces.FindAllString(text, -1) {
		if group != text && (strings.Contains(group, "/") || strings.Contains(group, "**")) {
			return true
		}
		for option := range strings.SplitSeq(group[1:len(group)-1], ",") {
			if strings.Trim(option, "*") == "" || strings.HasPrefix(option, "**/") {
				return true
			}
		}
	}
	return false
}

// hidesShorter reports whether a longer alternative may match the last element of a shorter one, as in {app,app/**}. Harbor then
// forgets the shorter one.
func hidesShorter(alternatives []string) bool {
	for _, short := range alternatives {
		last := strings.Count(short, "/")
		for _, long := range alternatives {
			if elements := strings.Split(long, "/"); len(elements) > last+1 {
				a, b := strings.Split(short, "/")[last], elements[last]
				if a == b || strings.ContainsAny(a+b, "*?[") || strings.Contains(short, "**") {
					return true
				}
			}
		}
	}
	return false
}

var wildcard = regexp.MustCompile(`\*+|\?|\.|\[[^\]]*\]`)

// expressionOf returns an alternative as a regular expression, in which one stands for a character of an element.
func expressionOf(alternative, one string) string {
	var whole strings.Builder
	elements := strings.Split(alternative, "/")
	for i, element := range elements {
		switch last := i == len(elements)-1; {
		case element == "**" && last:
			whole.WriteString(".+")
		case element == "**":
			whole.WriteString("(?:.+/)?")
		default:
			whole.WriteString(wildcard.ReplaceAllStringFunc(element, func(found string) string {
				if strings.HasPrefix(found, "[^") && one != "." {
					return "[^/" + found[2:]
				}
				return map[byte]string{'*': one + "*", '?': one, '.': `\.`, '[': found}[found[0]]
			}))
			if !last {
				whole.WriteString("/")
			}
		}
	}
	return whole.String()
}

// repositories returns our patterns for the same repositories; ok is false if there are none. prefix is empty, or ends with a slash.
func (p *pattern) repositories(prefix string) (patterns []string, ok bool) {
	for _, alternative := range p.alternatives {
		elements := strings.Split(alternative, "/")
		for i, element := range elements {
			if element != "**" {
				elements[i] = strings.ReplaceAll(element, "**", "*")
			} else if i > 0 && i == len(elements)-1 { // Ours would also match what precedes it.
				elements[i] = "*/**"
			}
		}
		ours := prefix + strings.Join(elements, "/")
		if _, err := policy.ParseRepositories(ours); err != nil {
			return nil, false
		}
		patterns = append(patterns, ours)
	}
	return patterns, true
}

// globs returns our patterns with * and ? for the same tags; ok is false if there are none.
func (p *pattern) globs() (patterns []string, ok bool) {
	for _, alternative := range p.alternatives {
		if strings.ContainsAny(alternative, "[/") || len(alternative) > policy.MaxPatternBytes {
			return nil, false
		}
		patterns = append(patterns, strings.ReplaceAll(alternative, "**", "*"))
	}
	if slices.Contains(patterns, "*") {
		return []string{"*"}, true
	}
	return patterns, true
}

// tags returns our patterns for the tags that it matches, or for all others; ok is false if there are none.
func (p *pattern) tags(others bool) (patterns []string, ok bool) {
	globs, ok := p.globs()
	switch {
	case ok && !others:
		return globs, true
	case ok && len(globs) == 0:
		return []string{"*"}, true
	}
	var expressions []string
	for _, alternative := range p.alternatives {
		if strings.Contains(alternative, "/") {
			return nil, false
		}
		expressions = append(expressions, expressionOf(alternative, "."))
	}
	one := "regex:" + strings.Join(expressions, "|")
	if len(globs) == 1 {
		one = globs[0]
	}
	if others {
		one = "not:" + one
	}
	return []string{one}, policy.CheckNewTags(one) == nil
}
