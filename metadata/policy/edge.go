package policy

// Tags are those that match a pattern of the same kind as in rules, such as v* or semver:stable.
type Tags struct{ pattern tagPattern }

// ParseTags reads a pattern.
func ParseTags(text string) (Tags, error) {
	pattern, err := parseTagPattern(text)
	return Tags{pattern}, err
}

// Has reports whether a tag is one of them.
func (t Tags) Has(tag string) bool { return t.pattern.matches(tag) }

// Opens reports whether a group of edges with these patterns opens a repository to everybody.
func (c *Compiled) Opens(patterns []string, repository string) bool {
	return AnyReaches(patterns, repository, c.InPrivateProject(repository))
}

// IsAmong reports whether one of some users, robots and groups, as ParseMember takes them, stands for the subject.
func (s Subject) IsAmong(members []string) (found bool) {
	for _, text := range members {
		if member, err := parseMember(text); err == nil {
			s.eachName(func(name principal) { found = found || name == member.folded(s.IgnoresCase) })
		}
	}
	return found
}
