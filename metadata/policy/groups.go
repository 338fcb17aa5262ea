package policy

import (
	"maps"
	"slices"
	"strings"
)

// Group is a group that somebody is in, or that a rule or a project names.
type Group struct {
	Name string
	// Members counts those who are known to be in it.
	Members int
	// Rules are the numbers of the rules that name it, also by a pattern, and Projects those of which it is a member. Both are sorted.
	Rules    []int
	Projects []string
}

// IsUsed reports whether a rule or a project names the group.
func (g *Group) IsUsed() bool { return len(g.Rules)+len(g.Projects) > 0 }

// GroupPrefix returns the prefix of the issuer or directory that a group is from, with its colon; empty for a group of accounts.
func GroupPrefix(name string) string { return name[:strings.IndexByte(name, ':')+1] }

// Groups gathers the groups of a cluster.
type Groups struct {
	// directory is the prefix of the groups whose case does not matter; empty for none.
	directory string
	byName    map[string]*Group
}

// NewGroups returns an empty set. directory is the prefix of the directory's groups; empty for none.
func NewGroups(directory string) *Groups { return &Groups{directory, map[string]*Group{}} }

func (all *Groups) ignoresCase(name string) bool {
	return all.directory != "" && strings.HasPrefix(name, all.directory)
}

// Find returns a group, which has no members and no use if the set does not have it.
func (all *Groups) Find(name string) *Group {
	if g := all.byName[comparedGroup(name, all.ignoresCase(name))]; g != nil {
		return g
	}
	return &Group{Name: name}
}

func (all *Groups) add(name string) *Group {
	key := comparedGroup(name, all.ignoresCase(name))
	if all.byName[key] == nil {
		all.byName[key] = &Group{Name: key}
	}
	return all.byName[key]
}

// AddMember counts somebody who is in these groups.
func (all *Groups) AddMember(groups []string) {
	counted := map[*Group]bool{}
	for _, name := range groups {
		if g := all.add(name); !counted[g] {
			counted[g] = true
			g.Members++
		}
	}
}

// AddUses notes where a policy and its projects use groups. Call it once, after all members were added.
func (all *Groups) AddUses(c *Compiled) {
	for who := range c.exact.rules {
		if who.kind == principalGroup {
			all.add(who.name)
		}
	}
	for _, p := range c.projects.Sorted() {
		for who := range p.exact {
			if who.kind != principalGroup {
				continue
			}
			if g := all.add(who.name); len(g.Projects) == 0 || g.Projects[len(g.Projects)-1] != p.Name {
				g.Projects = append(g.Projects, p.Name)
			}
		}
	}
	for _, g := range all.byName {
		g.Rules = c.rulesOfGroup(g.Name, all.ignoresCase(g.Name))
	}
}

// Sorted returns them by name.
func (all *Groups) Sorted() []*Group {
	return slices.SortedFunc(maps.Values(all.byName), func(a, b *Group) int { return strings.Compare(a.Name, b.Name) })
}

// KnowsMembersFrom reports whether anybody is known to be in a group with this prefix.
func (all *Groups) KnowsMembersFrom(prefix string) bool {
	for _, g := range all.byName {
		if g.Members > 0 && GroupPrefix(g.Name) == prefix {
			return true
		}
	}
	return false
}

// Nearest returns the group that somebody may have meant by a name, among those that pass a test; empty if none is similar.
func (all *Groups) Nearest(name string, among func(*Group) bool) (nearest string) {
	self, typed := all.Find(name), strings.ToLower(comparedGroup(name, all.ignoresCase(name)))
	// A prefix makes names long without making them alike.
	fewest := min(maxTypos, len(typed[len(GroupPrefix(typed)):])/bytesForTypo)
	for _, g := range all.byName {
		if g == self || !among(g) {
			continue
		}
		other := strings.ToLower(g.Name)
		n := typos(typed, other, fewest)
		if typed[len(GroupPrefix(typed)):] == other[len(GroupPrefix(other)):] { // The prefix was forgotten, or is wrong.
			n = 0
		}
		if n < fewest || n == fewest && (nearest == "" || g.Name < nearest) {
			nearest, fewest = g.Name, n
		}
	}
	return nearest
}

const (
	// maxTypos bounds the typos in a name, and bytesForTypo is the length that it needs for each.
	maxTypos     = 2
	bytesForTypo = 3
)

// typos counts the bytes to insert, delete, replace or swap to get from a to b. If these are more than most, it returns most+1.
func typos(a, b string, most int) int {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	switch {
	case a == "" || b == "":
		return min(len(a)+len(b), most+1)
	case most == 0:
		return 1
	}
	rest := min(typos(a[1:], b, most-1), typos(a, b[1:], most-1), typos(a[1:], b[1:], most-1))
	if len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0] {
		rest = min(rest, typos(a[2:], b[2:], most-1))
	}
	return 1 + rest
}

// rulesOfGroup returns the numbers of the rules that name a group, in order.
func (c *Compiled) rulesOfGroup(name string, ignoreCase bool) (numbers []int) {
	c.principals(Subject{Kind: User, Groups: []string{name}, IgnoresCase: ignoreCase}, func(p principal, rules []compiledRule) bool {
		for i := 0; i < len(rules) && p.kind == principalGroup; i++ {
			numbers = append(numbers, rules[i].number)
		}
		return true
	})
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// UsesGroup reports whether a rule or a project names a group of accounts.
func (c *Compiled) UsesGroup(name string) bool {
	return len(c.rulesOfGroup(name, false)) > 0 || len(c.Memberships(Subject{Kind: User, Groups: []string{name}})) > 0
}

// GroupsKnownTo returns the groups that a subject knows of anyway: its own, and the members of projects in which it is one.
func (c *Compiled) GroupsKnownTo(who Subject) []string {
	known := slices.Clone(who.Groups)
	for _, m := range c.Memberships(who) {
		for member := range m.Project.exact {
			if member.kind == principalGroup {
				known = append(known, member.name)
			}
		}
	}
	return known
}

// GroupOf returns the name in a subject such as "group:NAME". is is false for any other subject, and for a pattern.
func GroupOf(subject string) (name string, is bool) {
	who, err := parsePrincipal(subject)
	return who.name, err == nil && who.kind == principalGroup && !who.isPattern()
}
