package policy

import (
	"errors"
	"fmt"
	"strings"
)

// MaxPatternBytes bounds a pattern. Repository names can't be longer either.
const MaxPatternBytes = 255

// anyElements is the pattern element that matches any number of elements, including none, so that "team-a/**" also
// matches "team-a".
const anyElements = "**"

// repositoryPattern matches names of repositories, element by element.
type repositoryPattern struct {
	elements []string
	// prefix is what all matching names begin with. It rules out most patterns at once, since they are about other
	// repositories.
	prefix string
}

func (p *repositoryPattern) String() string { return strings.Join(p.elements, "/") }

// parseRepositoryPattern refuses patterns that can't match any repository, since their author must mean something else.
func parseRepositoryPattern(text string) (repositoryPattern, error) {
	if err := checkPattern(text); err != nil {
		return repositoryPattern{}, err
	}
	p := repositoryPattern{elements: strings.Split(text, "/")}
	for _, element := range p.elements {
		switch {
		case element == "":
			return repositoryPattern{}, fmt.Errorf("pattern %q begins or ends with a slash, or has two in a row: repository names look like team/app", text)
		case element != anyElements && strings.Contains(element, anyElements):
			return repositoryPattern{}, fmt.Errorf("pattern %q: ** matches whole elements and must stand alone between slashes, as in team/**", text)
		}
		for i, character := range element {
			if !isRepositoryByte(element[i]) {
				return repositoryPattern{}, fmt.Errorf("pattern %q has a %q: repository names have lower-case letters, digits, '.', '_' and '-', and patterns also * and **", text, character)
			}
		}
	}
	literal, _, _ := strings.Cut(text, "*")
	p.prefix = strings.TrimSuffix(literal, "/") // "team/**" also matches "team"
	return p, nil
}

func isRepositoryByte(c byte) bool {
	return 'a' <= c && c <= 'z' || '0' <= c && c <= '9' || strings.IndexByte("._-*", c) >= 0
}

// matches reports whether the name matches the pattern. As in matchGlob, it backtracks only to the last **, so the time
// is bounded by the product of both lengths.
func (p *repositoryPattern) matches(name string) bool {
	if !strings.HasPrefix(name, p.prefix) {
		return false
	}
	element, at := 0, 0 // next element of the pattern, and where the name's next one begins
	retry, retryAt := -1, 0
	for at <= len(name) {
		end := endOfElement(name, at)
		switch {
		case element < len(p.elements) && p.elements[element] == anyElements:
			retry, retryAt = element, at
			element++
			continue
		case element < len(p.elements) && matchGlob(p.elements[element], name[at:end]):
			element, at = element+1, end+1
			continue
		case retry < 0:
			return false
		}
		// Let the last ** match one more element.
		retryAt = endOfElement(name, retryAt) + 1
		element, at = retry+1, retryAt
	}
	for element < len(p.elements) && p.elements[element] == anyElements {
		element++
	}
	return element == len(p.elements)
}

// endOfElement returns the end of the name's element that begins at begin.
func endOfElement(name string, begin int) int {
	if slash := strings.IndexByte(name[begin:], '/'); slash >= 0 {
		return begin + slash
	}
	return len(name)
}

// checkPattern refuses what no pattern can contain. Syntax that has a meaning in other programs gets an error of its
// own.
func checkPattern(text string) error {
	switch {
	case text == "":
		return errors.New(`pattern is empty: "**" matches all repositories, "*" all tags`)
	case len(text) > MaxPatternBytes:
		return fmt.Errorf("pattern %.40q... is longer than %d bytes", text, MaxPatternBytes)
	case strings.ContainsAny(text, "[]{}!^\\"):
		return fmt.Errorf("pattern %q: classes, alternatives and negation are not supported, write one pattern for each", text)
	}
	return nil
}

// matchGlob reports whether all of the text matches a pattern of literal bytes, * (any bytes, including none) and ?
// (one byte). It backtracks only to the last *, which can match whatever an earlier one could, so the time is bounded
// by the product of both lengths.
func matchGlob(pattern, text string) bool {
	p, t := 0, 0
	star, starText := -1, 0
	for t < len(text) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, starText = p, t
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == text[t]):
			p, t = p+1, t+1
		case star >= 0:
			starText++
			p, t = star+1, starText
		default:
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}
