package policy

import (
	"slices"
	"strings"
)

// Readable returns those of the names that the subject may pull from. The names must be sorted. For the rules, it looks only at names
// that begin as a pattern does, so that it takes a subject with few repositories little time to find them among many. If all are
// readable, it returns the list itself.
func (c *Compiled) Readable(who Subject, names []string) []string {
	rules := c.Manager(who)
	named, anywhere := matchAll(rules.named[Pull], names), matchAll(rules.where[Pull], names)
	if named == nil || anywhere == nil && c.projects.Len() == 0 {
		return names
	}
	shared := matchAll(rules.shared[Pull], names)
	may, count := make([]bool, len(names)), 0
	var project *Project
	var whole bool
	for i, name := range names {
		if i == 0 || !shareFirstElement(names[i-1], name) {
			project = c.Project(name)
			whole = c.projectRights(who, project).Has(Pull)
		}
		byRules := anywhere
		if project.isPrivate() {
			byRules = named
		} else if project != nil {
			byRules = shared
		}
		if whole || byRules == nil || byRules[i] || who.Project != "" && c.projectRobotRights(who, name).Has(Pull) {
			may[i], count = true, count+1
		}
	}
	if count == len(names) {
		return names
	}
	readable := make([]string, 0, count)
	for i, name := range names {
		if may[i] {
			readable = append(readable, name)
		}
	}
	return readable
}

// shareFirstElement reports whether two names are below the same first element. Sorted names come in long runs of those.
func shareFirstElement(a, b string) bool {
	slash := strings.IndexByte(a, '/')
	return slash >= 0 && strings.HasPrefix(b, a[:slash+1])
}

// matchAll says for each of the sorted names whether a pattern matches it. It returns nil if a pattern matches all there can be.
func matchAll(patterns []repositoryPattern, names []string) []bool {
	if slices.ContainsFunc(patterns, func(p repositoryPattern) bool { return len(p.elements) == 1 && p.elements[0] == anyElements }) {
		return nil
	}
	matched := make([]bool, len(names))
	for i := range patterns {
		pattern := &patterns[i]
		from, _ := slices.BinarySearch(names, pattern.prefix)
		byFirst, matches := len(pattern.elements) == 2 && pattern.elements[1] == anyElements, false
		for k := from; k < len(names) && strings.HasPrefix(names[k], pattern.prefix); k++ {
			if !byFirst || k == from || !shareFirstElement(names[k-1], names[k]) {
				matches = pattern.matches(names[k])
			}
			matched[k] = matched[k] || matches
		}
	}
	return matched
}

// PullsAll reports whether the subject may pull from every repository that can match a pattern.
func (c *Compiled) PullsAll(who Subject, pattern string) bool {
	if !strings.Contains(pattern, "*") {
		return c.Rights(who, pattern).Has(Pull)
	}
	parsed, err := parseRepositoryPattern(pattern)
	if err != nil {
		return false
	}
	p := c.Project(pattern)
	return c.projectRights(who, p).Has(Pull) || c.Manager(who).has(Pull, &parsed) ||
		p != nil && who.Project == p.Name && covers(who.Own.where(Pull), &parsed)
}

// HidesSharing reports whether the subject must not learn which blobs other repositories have too: those may be in a private project, and
// whoever can push could test it for any content.
func (c *Compiled) HidesSharing(who Subject) bool {
	all := compileRepositories([]string{allRepositories})
	return c.entersPrivate(&all[0]) && !c.Manager(who).has(Pull, &all[0])
}
