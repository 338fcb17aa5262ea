package advisories

import (
	"encoding/json"
	"slices"
	"strings"
)

// Ubuntu's records are by source package, and a chiseled image names only its binary packages. So those tables also have a line for
// each binary package, whose entry has the source's name as its id.

const (
	binaryPrefix   = "binary/"
	chiselManifest = "/var/lib/chisel/manifest.wall"
)

// addBinaries adds the lines for the binary packages of a source, unless the table has them.
func (c *Compiler) addBinaries(table *growingTable, affected *osvAffected) error {
	source := affected.Package.Name
	var binaries []struct {
		Name string `json:"binary_name"`
	}
	if source == "linux" || json.Unmarshal(affected.Specific.Binaries, &binaries) != nil {
		return nil //nolint:nilerr // A record needs no such list.
	}
	for _, binary := range binaries {
		key := c.hash(table.Name + " " + binary.Name + " " + source)
		if _, seen := c.seen[key]; seen || !isName(binary.Name) {
			continue
		}
		c.seen[key] = struct{}{}
		table.Binaries = true
		name := binaryPrefix + binary.Name
		line, err := encodeLine(name, entry{ID: source})
		if err != nil {
			return err
		}
		if err := c.spill.add(&table.piles[bucketOf(name)], line); err != nil {
			return err
		}
	}
	return nil
}

// sourcesOf returns the source packages that a binary package is built from, by any of some tables.
func sourcesOf(binary string, tables []*table) (sources []string, _ error) {
	for _, t := range tables {
		entries, err := t.entries(binaryPrefix+binary, false)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if e.ID != binary && !slices.Contains(sources, e.ID) {
				sources = append(sources, e.ID)
			}
		}
	}
	return sources, nil
}

// forChisel returns a target with a gap if its first table can't tell the sources.
func (f *Feed) forChisel(t target) target {
	first, _, _ := strings.Cut(t.tables, "\n")
	if i, found := f.find(first); found && t.gap == "" && !f.Tables[i].Binaries {
		t.gap = "the feed does not name the binary packages of " + first + ", which a chiseled image needs"
	}
	return t
}
