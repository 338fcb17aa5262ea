package policy

import (
	"cmp"
	"slices"
	"strings"
)

// Repositories are those whose names match a pattern of the same kind as in rules, such as team/**. The zero value has
// all.
type Repositories struct {
	text    string
	pattern repositoryPattern
}

// ParseRepositories reads a pattern; an empty one has all repositories.
func ParseRepositories(text string) (Repositories, error) {
	if text == "" {
		return Repositories{}, nil
	}
	pattern, err := parseRepositoryPattern(text)
	return Repositories{text, pattern}, err
}

// Has reports whether a repository is one of them.
func (r Repositories) Has(name string) bool { return r.text == "" || r.pattern.matches(name) }

// HasAll reports whether every repository that a name or a pattern matches is one of them. An empty pattern matches all.
func (r Repositories) HasAll(pattern string) bool {
	if r.text == "" || pattern != "" && !strings.Contains(pattern, "*") {
		return r.Has(pattern)
	}
	parsed, err := parseRepositoryPattern(cmp.Or(pattern, allRepositories))
	return err == nil && covers([]repositoryPattern{r.pattern}, &parsed)
}

// Reaches is HasAll for whatever sends images or events out of the cluster: mirrors, webhooks, edges' rules and exports. isPrivate
// says that the repository is in a private project, which a pattern reaches only if it begins with that project's name.
func (r Repositories) Reaches(repository string, isPrivate bool) bool {
	return r.HasAll(repository) && (!isPrivate || InProject(r.text, ProjectName(repository)))
}

// AnyReaches is Repositories.Reaches for several patterns. Invalid ones reach nothing.
func AnyReaches(patterns []string, repository string, isPrivate bool) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		among, err := ParseRepositories(pattern)
		return err == nil && among.Reaches(repository, isPrivate)
	})
}

// Only returns the name of the only one that there can be; empty if there may be several.
func (r Repositories) Only() string {
	if strings.Contains(r.text, "*") {
		return ""
	}
	return r.text
}
