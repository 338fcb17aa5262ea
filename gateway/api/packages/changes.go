package packages

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// maxChanges bounds the changes that are listed for one platform.
const maxChanges = 2000

// Changes is how the packages of two images differ.
type Changes struct {
	State   State    `json:"state" doc:"Unless both images are examined, changes may be missing."`
	Reason  string   `json:"reason,omitempty"`
	Items   []Change `json:"items" doc:"By type and name."`
	Omitted int      `json:"omitted,omitempty" doc:"How many more there are."`
}

// Change is a package whose versions differ. An image may have several versions of one.
type Change struct {
	Type Type     `json:"type"`
	Name string   `json:"name"`
	From []string `json:"from,omitempty" doc:"Versions that only the first image has."`
	To   []string `json:"to,omitempty" doc:"Versions that only the second image has."`
}

// FullVersion returns the version with rpm's epoch.
func (p Package) FullVersion() string {
	if p.Epoch == 0 {
		return p.Version
	}
	return strconv.Itoa(p.Epoch) + ":" + p.Version
}

// Compare says how the packages of two images differ, wherever they are in them. While a layer is unread, its packages would look
// added or removed, so nothing is listed unless both images lack the same layers.
func Compare(from, to *Contents) *Changes {
	changes := &Changes{State: Examined, Items: []Change{}}
	for _, side := range []struct {
		*Contents
		name string
	}{{from, "first"}, {to, "second"}} {
		if side.State != Examined && changes.State != NotExamined {
			changes.State, changes.Reason = side.State, "in the "+side.name+" image, "+side.Reason
		}
	}
	if !slices.Equal(unreadLayers(from), unreadLayers(to)) {
		return changes
	}
	before, after := versionsOf(from), versionsOf(to)
	names := slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	slices.SortFunc(names, func(a, b typedName) int { return cmp.Or(cmp.Compare(a.of, b.of), strings.Compare(a.name, b.name)) })
	for _, named := range slices.Compact(names) {
		change := Change{Type: named.of, Name: named.name, From: without(before[named], after[named]), To: without(after[named], before[named])}
		switch {
		case len(change.From)+len(change.To) == 0:
		case len(changes.Items) == maxChanges:
			changes.Omitted++
		default:
			changes.Items = append(changes.Items, change)
		}
	}
	return changes
}

func unreadLayers(contents *Contents) (digests []string) {
	for _, layer := range contents.Layers {
		if layer.State != Examined {
			digests = append(digests, layer.Digest)
		}
	}
	return digests
}

type typedName struct {
	of   Type
	name string
}

func versionsOf(contents *Contents) map[typedName]map[string]bool {
	versions := map[typedName]map[string]bool{}
	for _, p := range contents.Packages {
		named := typedName{p.Type, p.Name}
		if versions[named] == nil {
			versions[named] = map[string]bool{}
		}
		versions[named][p.FullVersion()] = true
	}
	return versions
}

func without(versions, others map[string]bool) (rest []string) {
	for version := range versions {
		if !others[version] {
			rest = append(rest, version)
		}
	}
	slices.Sort(rest)
	return rest
}
