package advisories

import (
	"encoding/json"
	"slices"
)

// A record that can't be used leaves a stub in the tables: an entry without versions. Its package is then named as not covered.
// To releases that know no stubs, it affects no version.

func (e *entry) isStub() bool { return len(e.Spans)+len(e.Versions) == 0 }

func (e *entry) ids() []string { return slices.Concat([]string{e.ID}, e.Aliases, e.Fixes) }

// addStub adds the ids of an entry to a package's lines.
func (c *Compiler) addStub(table *growingTable, name string, e entry) error {
	if e.fixesOnlyBugs() {
		return nil
	}
	stub := entry{ID: e.ID}
	if len(e.Fixes) <= 1 { // Otherwise a record about one of the flaws would make up for all.
		stub.Aliases = slices.Concat(e.Aliases, e.Fixes)
		stub.Lends = e.Lends
	}
	line, err := encodeLine(name, stub)
	if err != nil {
		return err
	}
	return c.spill.add(&table.piles[bucketOf(name)], line)
}

// addMalformed counts a record that does not fit the schema, and adds stubs for the packages that can be made out in it.
func (c *Compiler) addMalformed(file string, content []byte) error {
	c.drop(file, malformed)
	var record struct {
		ID, Withdrawn string
		Affected      []osvAffected
	}
	_ = json.Unmarshal(content, &record) // It goes on after a field of the wrong type.
	if record.Withdrawn != "" || !isName(record.ID) {
		return nil
	}
	for _, affected := range record.Affected {
		tableName := tableOf(affected.Package.Ecosystem)
		in := ecosystemOfTable(tableName)
		if in == nil || !c.wants(in.name) || !isName(affected.Package.Name) {
			continue
		}
		if err := c.addStub(c.table(tableName, in), in.key(affected.Package.Name), entry{ID: record.ID}); err != nil {
			return err
		}
	}
	return nil
}

// lostRecord returns the id of a stub among a package's entries, unless a usable entry is about the same flaw; empty for none.
func lostRecord(entries []entry) string {
	if !slices.ContainsFunc(entries, func(e entry) bool { return e.isStub() }) {
		return ""
	}
	usable := map[string]bool{}
	for _, e := range entries {
		for _, id := range e.ids() {
			usable[id] = usable[id] || !e.isStub()
		}
	}
	for _, e := range entries {
		if !slices.ContainsFunc(e.ids(), func(id string) bool { return usable[id] }) {
			return e.ID
		}
	}
	return ""
}
