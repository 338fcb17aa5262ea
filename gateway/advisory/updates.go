package advisory

import (
	"cmp"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// Updates returns an update for each package that has findings with a fix. Those that end the most vulnerabilities come first, and
// equal ones keep the order of the findings.
func Updates(findings []vulnerabilities.Finding) (updates []vulnerabilities.Update) {
	type installed struct {
		in            *ecosystem
		name, version string
	}
	var order []installed
	fixable := map[installed][]vulnerabilities.Finding{}
	for _, f := range findings {
		key := installed{ecosystemOfTable(f.Ecosystem), cmp.Or(f.Source, f.Package), f.Version}
		if f.Fix == "" || key.in == nil {
			continue
		}
		if key.in.kind.OfSystem() { // The packages of one source are updated together, also if their versions differ.
			key.version = ""
		}
		if fixable[key] == nil {
			order = append(order, key)
		}
		fixable[key] = append(fixable[key], f)
	}
	for _, key := range order {
		updates = append(updates, key.in.updateOf(key.name, fixable[key]))
	}
	slices.SortStableFunc(updates, func(a, b vulnerabilities.Update) int { return b.Ends.Total() - a.Ends.Total() })
	return updates
}

// updateOf returns the update that ends some findings of one package.
func (e *ecosystem) updateOf(name string, findings []vulnerabilities.Finding) vulnerabilities.Update {
	update := vulnerabilities.Update{Package: name, Version: findings[0].Version, Ends: vulnerabilities.CountOf(findings), InBase: true}
	for _, f := range findings {
		update.InBase = update.InBase && f.InBase
		if f.Package == name {
			update.Version = f.Version
		}
		highest, err := e.parse(update.Fix)
		if err != nil || (span{Fixed: f.Fix}).has(highest) {
			update.Fix = f.Fix
		}
	}
	return update
}
