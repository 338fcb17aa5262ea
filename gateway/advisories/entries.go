package advisories

import (
	"cmp"
	"slices"
	"time"
)

func (c *Compiler) addEntries(record *osvRecord) error {
	general := map[bool]entry{}
	counted := false
	var reasons []string
	for i := range record.Affected {
		dropped, err := c.addEntry(record, &record.Affected[i], general)
		if err != nil {
			return err
		}
		counted = counted || dropped == ""
		reasons = append(reasons, dropped)
	}
	if counted {
		c.feed.Records++
	}
	if slices.Contains(reasons, malformed) {
		c.drop(record.ID, malformed)
	} else if !counted {
		c.drop(record.ID, cmp.Or(cmp.Or(reasons...), noPackage))
	}
	return nil
}

// addEntry adds what a record says about one package, or returns why not. general remembers the results of record.entry.
func (c *Compiler) addEntry(record *osvRecord, affected *osvAffected, general map[bool]entry) (dropped string, err error) {
	tableName := tableOf(affected.Package.Ecosystem)
	in := ecosystemOfTable(tableName)
	switch {
	case in == nil:
		return whyNoTable(tableName), nil
	case !c.wants(in.name):
		return "their ecosystem was not chosen", nil
	case in.leavesOut(affected.Package.Name):
		return "they are about kernels for certain machines", nil
	}
	table := c.table(tableName, in)
	for _, date := range []time.Time{record.Modified, record.Published} { // Also that of a withdrawal, or the feed would seem older after it.
		if date.Before(c.latest) {
			table.Date = later(table.Date, date.UTC().Truncate(time.Second))
		}
	}
	if record.Withdrawn != "" {
		return "they are withdrawn", nil
	}
	distribution := in.system != ""
	if _, known := general[distribution]; !known {
		shared := record.entry(distribution)
		shared.Lends = record.lentSeverity()
		c.lend(shared, shared.Lends)
		general[distribution] = shared
	}
	name := in.key(affected.Package.Name)
	e := affected.entryFor(general[distribution], in)
	if !isName(name) {
		return malformed, nil
	}
	line, err := encodeLine(name, e)
	if err != nil || len(line) > maxLineBytes {
		return malformed, c.addStub(table, name, entry{ID: e.ID})
	}
	if e.isStub() {
		return "they name no version that can be compared", c.addStub(table, name, e)
	}
	if table.lastID != record.ID {
		table.Records++
		table.lastID = record.ID
	}
	if in.system == "ubuntu" {
		if err := c.addBinaries(table, affected); err != nil {
			return "", err
		}
	}
	return "", c.spill.add(&table.piles[bucketOf(name)], line)
}
