package advisories

import (
	"cmp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// Updates returns an update for each package that has findings with a fix. Those that end the most vulnerabilities come first, and
// equal ones keep the order of the findings.
func Updates(findings []vulnerabilities.Finding) (updates []vulnerabilities.Update) {
	type installed struct {
		in            *ecosystem
		name, version string
		// migrates says that the fix is in another series of a runtime. It must not hide the update within the installed one.
		migrates bool
	}
	var order []installed
	fixable := map[installed][]vulnerabilities.Finding{}
	for _, f := range findings {
		key := installed{in: ecosystemOfTable(f.Ecosystem), name: cmp.Or(f.Source, f.Package), version: f.Version}
		if f.Fix == "" || key.in == nil {
			continue
		}
		if key.in.kind.OfSystem() { // The packages of one source are updated together, also if their versions differ.
			key.version = ""
		}
		if key.in.kind == packages.Runtime {
			key.migrates = seriesOf(key.name, f.Fix) != seriesOf(key.name, key.in.installed(key.name, f.Version))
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

// seriesOf returns the part of a runtime's version that its updates keep.
func seriesOf(runtime, version string) string {
	major, rest, _ := strings.Cut(version, ".")
	if runtime == "java" || runtime == "node" || runtime == "postgresql" {
		return major
	}
	minor, _, _ := strings.Cut(rest, ".")
	return major + "." + minor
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
