package advisories

import (
	"cmp"
	"context"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// comparison fills in the report of one image. Each package is compared, left to its owner, or counted in a gap.
type comparison struct {
	*Matcher
	report        *vulnerabilities.Report
	targets       map[packages.Type]target
	systemCovered bool
	// used has the tables that packages were compared with, in the form of a target's.
	used map[string]bool
	// outside has the names of the system's packages that the source may not follow. What they own counts as copied in.
	outside map[string]bool
}

func (c *comparison) findTargets(system *packages.System, all []packages.Package) {
	for _, p := range all {
		if _, known := c.targets[p.Type]; known {
			continue
		}
		t := c.targetOf(p.Type, system)
		if p.Path == chiselManifest {
			t = c.forChisel(t)
		}
		c.targets[p.Type] = t
		c.systemCovered = c.systemCovered || p.Type.OfSystem() && t.gap == ""
	}
}

func (c *comparison) add(ctx context.Context, p *packages.Package) (err error) {
	t := c.targets[p.Type]
	var gap string
	switch {
	case p.Owner == "" || p.ThirdParty || c.outside[p.Owner]:
		gap, err = c.compare(ctx, t, p)
	case c.systemCovered:
		c.report.Owned++
	default:
		gap = "they belong to packages of the system, which the feed does not cover"
	}
	if gap != "" {
		addGap(c.report, gap, p, (p.Type.OfSystem() || t.failed) && gap == t.gap)
	}
	return err
}

// compare adds a package's findings, and returns why they may not be all.
func (c *comparison) compare(ctx context.Context, t target, p *packages.Package) (gap string, err error) {
	if t.tables == "" {
		return t.gap, nil
	}
	q := t.questionAbout(p)
	c.used[q.tables] = true
	if t.leavesOut(q.name) {
		return "the feed leaves out kernels for certain machines, since a container runs on the kernel of its host", nil
	}
	if reason := whyNotCompared(p); reason != "" {
		return cmp.Or(t.gap, reason), nil
	}
	found, err := c.ask(ctx, t.ecosystem, q)
	if err != nil {
		return "", err
	}
	if found.unreadable {
		return "they have no version that can be compared", nil
	}
	c.addFindings(found.flaws, p, q.name)
	if t.gap != "" {
		return t.gap, nil
	}
	if reason := t.whyOutsideSource(p, found.named); reason != "" {
		if p.Type.OfSystem() {
			c.outside[p.Name] = true
		}
		return reason, nil
	}
	c.report.Compared++
	if found.lost != "" {
		return "atoll can't tell which versions the advisory " + found.lost + " is about", nil
	}
	return t.ended, nil
}

func (t target) questionAbout(p *packages.Package) question {
	name, version := t.subject(p)
	q := question{
		tables: t.tablesFor(p), name: name, version: version, module: p.Module,
		guessed: p.Type == packages.Maven && p.SourceName != "", chiseled: p.Path == chiselManifest,
	}
	if p.Type == packages.APK && t.releases == nil && p.Name != name {
		q.subpackage = p.Name
	}
	if t.byComponent() {
		q.architecture = p.Architecture
	}
	return q
}

// addFindings adds the flaws that records have for a package under the name source.
func (c *comparison) addFindings(flaws []vulnerabilities.Finding, p *packages.Package, source string) {
	for _, finding := range flaws {
		if isNamesake(&finding, p) {
			continue
		}
		finding.Package, finding.Version, finding.Path, finding.Layer = p.Name, p.FullVersion(), p.Path, p.Layer
		if source != p.Name {
			finding.Source = source
		}
		c.report.Findings = append(c.report.Findings, finding)
	}
}

func addGap(report *vulnerabilities.Report, reason string, p *packages.Package, system bool) {
	i := slices.IndexFunc(report.NotCovered, func(g vulnerabilities.Gap) bool { return g.Reason == reason })
	if i < 0 {
		i, report.NotCovered = len(report.NotCovered), append(report.NotCovered, vulnerabilities.Gap{Reason: reason})
	}
	gap := &report.NotCovered[i]
	gap.Packages, gap.System = gap.Packages+1, system
	if len(gap.Examples) < maxExamples && !slices.Contains(gap.Examples, p.Name) {
		gap.Examples = append(gap.Examples, p.Name)
	}
}
