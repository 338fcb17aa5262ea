package policy

import "strings"

// maxCoverSteps bounds the work of covers. Patterns as people write them take a few steps.
const maxCoverSteps = 10_000

// maxCoverBytes bounds its memory. Each step keeps a byte for each element of the other patterns.
const maxCoverBytes = 4 << 20

// covers reports whether every name that a pattern matches is matched by one of the others, too. Where that takes too much work to find
// out, it says no.
//
// There are too many names to try, but some stand for all of them: those in which each * of the pattern is a letter that no other pattern
// has, and each ** any number of elements of that letter. Only * and ** match that letter, and they match whatever else can be in its
// place. The letter is the star itself, since no name has one.
func covers(others []repositoryPattern, pattern *repositoryPattern) bool {
	c := &cover{}
	for i := range others {
		if other := &others[i]; strings.HasPrefix(other.prefix, pattern.prefix) || strings.HasPrefix(pattern.prefix, other.prefix) {
			c.elements = append(append(c.elements, other.elements...), endOfPattern)
		}
	}
	type step struct {
		element int    // of the pattern, that comes next
		places  string // where the others are
		begun   bool   // The name has an element, as all have.
	}
	seen := map[step]bool{}
	for todo := []step{{0, c.begin(), false}}; len(todo) > 0; {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		switch {
		case seen[at]:
			continue
		case len(seen) == maxCoverSteps, len(seen)*len(c.elements) > maxCoverBytes:
			return false
		case at.element == len(pattern.elements):
			if at.begun && !c.anyEnds(at.places) {
				return false
			}
		case pattern.elements[at.element] == anyElements:
			todo = append(todo, step{at.element + 1, at.places, at.begun}, step{at.element, c.after(at.places, "*"), true})
		default:
			todo = append(todo, step{at.element + 1, c.after(at.places, pattern.elements[at.element]), true})
		}
		seen[at] = true
	}
	return true
}

// cover matches a name with several patterns at once. Where it is in them is a text with a byte for each of the elements: "x" if it can
// come next, else ".".
type cover struct {
	// elements are those of all patterns, with endOfPattern after each.
	elements []string
}

// endOfPattern is no element of any pattern.
const endOfPattern = ""

func (c *cover) begin() string {
	places := c.none()
	for i := range c.elements {
		if i == 0 || c.elements[i-1] == endOfPattern {
			c.enter(places, i)
		}
	}
	return string(places)
}

func (c *cover) none() []byte { return []byte(strings.Repeat(".", len(c.elements))) }

// enter marks an element as the next, and those behind it that can be next as well, since ** also matches nothing.
func (c *cover) enter(places []byte, i int) {
	for places[i] = 'x'; c.elements[i] == anyElements; places[i] = 'x' {
		i++
	}
}

// after returns the places behind one more element of the name.
func (c *cover) after(places, element string) string {
	next := c.none()
	for i, other := range c.elements {
		switch {
		case places[i] != 'x' || other == endOfPattern:
		case other == anyElements:
			c.enter(next, i)
		case matchGlob(other, element):
			c.enter(next, i+1)
		}
	}
	return string(next)
}

// anyEnds reports whether a pattern has matched the whole name.
func (c *cover) anyEnds(places string) bool {
	for i, element := range c.elements {
		if element == endOfPattern && places[i] == 'x' {
			return true
		}
	}
	return false
}
