package advisories

import (
	"cmp"
	"slices"
	"strings"

	"github.com/google/osv-scalibr/semantic"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// flaws gathers what the entries of a package say about one version. One flaw can have many records, and one record many flaws.
type flaws struct {
	*ecosystem
	text, module string
	version      semantic.Version
	all          []*flaw
	byID         map[string]*flaw
	// paidFor has the ids of flaws whose paid fix is installed.
	paidFor map[string]bool
}

type flaw struct {
	// ids are those of the flaw itself.
	ids  []string
	hits []hit
}

// hit is an entry that affects the version.
type hit struct {
	*entry
	table, fix string
}

// add notes an entry of a table, if it affects the version.
func (f *flaws) add(table string, e *entry) {
	if e.fixesOnlyBugs() || e.isStub() {
		return
	}
	affected, fix := f.affects(e)
	groups := [][]string{append([]string{e.ID}, e.Aliases...)}
	if len(e.Fixes) > 0 {
		groups = slices.Collect(slices.Chunk(e.Fixes, 1))
	}
	for _, ids := range groups {
		if affected {
			f.join(ids, hit{e, table, fix})
		} else if strings.HasPrefix(table, paidTables) {
			f.paidFor[ids[0]] = true
		}
	}
}

func (f *flaws) affects(e *entry) (affected bool, fix string) {
	for _, s := range e.Spans {
		if f.isIn(s) && (f.kind != packages.RPM || !ofOtherStream(f.text, f.module, s.Fixed, e.Summary)) {
			affected, fix = true, f.higher(fix, s.Fixed)
		}
	}
	listed := func(text string) bool { return f.isIn(span{From: text, Last: text}) }
	return affected || slices.ContainsFunc(e.Versions, listed), fix
}

// isIn reports whether a span has the version. If rpm's epoch is unknown, that of the span does not count either.
func (f *flaws) isIn(s span) bool {
	if f.kind == packages.RPM && !strings.Contains(f.text, ":") {
		s = span{From: withoutEpoch(s.From), Fixed: withoutEpoch(s.Fixed), Last: withoutEpoch(s.Last), Before: withoutEpoch(s.Before)}
	}
	if f.system == "azurelinux" {
		s = span{From: withoutAzureTag(s.From), Fixed: withoutAzureTag(s.Fixed), Last: withoutAzureTag(s.Last)}
	}
	return s.has(f.version)
}

// higher returns the later of two fixes, either of which may be empty. Only that one ends both of their ranges.
func (f *flaws) higher(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	if version, err := f.parse(a); err == nil && (span{Fixed: b}).has(version) {
		return b
	}
	return a
}

// join adds a hit to the flaw with these ids. Flaws that turn out to be the same become one.
func (f *flaws) join(ids []string, h hit) {
	joined := &flaw{ids: slices.Clone(ids)}
	for _, id := range ids {
		if old := f.byID[id]; old != nil {
			joined.ids, joined.hits = append(joined.ids, old.ids...), append(joined.hits, old.hits...)
			*old = flaw{}
		}
	}
	slices.Sort(joined.ids)
	joined.ids, joined.hits = slices.Compact(joined.ids), append(joined.hits, h)
	for _, id := range joined.ids {
		f.byID[id] = joined
	}
	f.all = append(f.all, joined)
}

func (f *flaws) findings() (findings []vulnerabilities.Finding) {
	for _, one := range f.all {
		if len(one.hits) == 0 {
			continue
		}
		// Ubuntu's own table goes on calling a version affected that has the paid fix.
		if finding := f.finding(one); finding.Fix != "" || finding.PaidFix != "" || !f.paidFor[finding.ID] {
			findings = append(findings, finding)
		}
	}
	return findings
}

func (f *flaws) finding(one *flaw) vulnerabilities.Finding {
	found := vulnerabilities.Finding{ID: one.hits[0].ID, Source: one.hits[0].otherName, Ecosystem: one.hits[0].table, Aliases: one.ids}
	if i := slices.IndexFunc(one.ids, func(id string) bool { return strings.HasPrefix(id, "CVE-") }); i >= 0 {
		found.ID = one.ids[i]
	}
	// The best basis counts, and then a record about this flaw alone.
	slices.SortStableFunc(one.hits, func(a, b hit) int {
		return cmp.Or(cmp.Compare(b.Basis, a.Basis), cmp.Compare(len(a.Fixes), len(b.Fixes)), cmp.Compare(b.Severity.Rank(), a.Severity.Rank()))
	})
	for _, h := range one.hits {
		found.Aliases = append(found.Aliases, h.ID)
		found.Severity, found.Summary = cmp.Or(found.Severity, h.Severity, h.Lent[found.ID]), cmp.Or(found.Summary, h.Summary)
		if found.Published.IsZero() || !h.Published.IsZero() && h.Published.Before(found.Published) {
			found.Published = h.Published
		}
		if strings.HasPrefix(h.table, paidTables) {
			found.PaidFix = f.higher(found.PaidFix, h.fix)
		} else {
			found.Fix = f.higher(found.Fix, h.fix)
		}
	}
	if f.byComponent() && slices.ContainsFunc(one.hits, func(h hit) bool { return h.fix == "" }) {
		found.Fix = "" // The flaw stays in another component.
	}
	if found.Fix = strings.TrimPrefix(found.Fix, "0:"); found.Fix != "" {
		found.PaidFix = ""
	}
	if found.Severity.Rank() == 0 {
		found.Severity = vulnerabilities.Unknown
	}
	slices.Sort(found.Aliases)
	found.Aliases = slices.Clip(slices.DeleteFunc(slices.Compact(found.Aliases), func(id string) bool { return id == found.ID }))
	return found
}
