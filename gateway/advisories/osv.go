package advisories

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// maxSummary bounds a summary, in characters.
const maxSummary = 160

// osvRecord has the fields of OSV's schema that matter here.
type osvRecord struct {
	ID        string        `json:"id"`
	Modified  time.Time     `json:"modified"`
	Published time.Time     `json:"published"`
	Withdrawn string        `json:"withdrawn"`
	Aliases   []string      `json:"aliases"`
	Upstream  []string      `json:"upstream"`
	Related   []string      `json:"related"`
	Summary   string        `json:"summary"`
	Details   string        `json:"details"`
	Severity  []osvSeverity `json:"severity"`
	Affected  []osvAffected `json:"affected"`
	// Each database gives its own fields their types.
	Database struct {
		Severity any `json:"severity"`
	} `json:"database_specific"`
}

type osvAffected struct {
	Package struct {
		Ecosystem string `json:"ecosystem"`
		Name      string `json:"name"`
		PURL      string `json:"purl"`
	} `json:"package"`
	Severity []osvSeverity `json:"severity"`
	Ranges   []osvRange    `json:"ranges"`
	Versions []string      `json:"versions"`
	Specific struct {
		Urgency      any             `json:"urgency"`
		Priority     any             `json:"ubuntu_priority"`
		CustomRanges []osvRange      `json:"custom_ranges"`
		Binaries     json.RawMessage `json:"binaries"`
	} `json:"ecosystem_specific"`
	Database struct {
		LastKnown any `json:"last_known_affected_version_range"`
	} `json:"database_specific"`
}

type osvRange struct {
	Type   string     `json:"type"`
	Events []osvEvent `json:"events"`
}

// cvePattern also finds the CVE in ids like UBUNTU-CVE-2021-3782.
var cvePattern = regexp.MustCompile(`CVE-\d{4}-\d{4,12}$`)

// entry returns what the record says about all its packages. A distribution's record fixes the CVEs that it names, wherever it names
// them. For others only aliases are the same flaw.
func (r *osvRecord) entry(distribution bool) entry {
	e := entry{ID: r.ID, Summary: shorten(cmp.Or(r.Summary, r.Details)), Published: r.Published.UTC().Truncate(time.Second)}
	if !distribution {
		e.Aliases = r.Aliases
		if e.Severity = r.lentSeverity(); e.Severity != "" {
			e.Basis = byScore
		} else if strings.HasPrefix(r.ID, "MAL-") { // The package itself is malicious.
			e.Severity, e.Basis = vulnerabilities.Critical, byScore
		}
		return e
	}
	for _, ids := range [][]string{{r.ID}, slices.Concat(r.Aliases, r.Upstream), r.Related} {
		if e.Fixes = cvesIn(ids); len(e.Fixes) > 0 {
			break
		}
	}
	word, _, _ := strings.Cut(r.Summary, ":")
	if e.Severity = cmp.Or(ubuntuRating(r.Severity), rating(word)); e.Severity != "" {
		e.Basis = byDistribution
	} else if e.Severity = scoredSeverity(r.Severity); e.Severity != "" {
		e.Basis = byScore
	}
	return e
}

// lentSeverity returns the severity that holds for the flaw anywhere, and not only in one distribution; empty for none.
func (r *osvRecord) lentSeverity() vulnerabilities.Severity {
	word, _ := r.Database.Severity.(string)
	return cmp.Or(scoredSeverity(r.Severity), rating(word))
}

func cvesIn(ids []string) (cves []string) {
	for _, id := range ids {
		if cve := cvePattern.FindString(id); cve != "" {
			cves = append(cves, cve)
		}
	}
	slices.Sort(cves)
	return slices.Compact(cves)
}

func shorten(text string) string {
	const enough = 4 * maxSummary
	letters := []rune(strings.Join(strings.Fields(strings.ToValidUTF8(text[:min(len(text), enough)], "")), " "))
	if len(letters) > maxSummary {
		return string(letters[:maxSummary-3]) + "..."
	}
	return string(letters)
}

// entryFor adds what the record says about one package.
func (a *osvAffected) entryFor(e entry, in *ecosystem) entry {
	e.Spans = in.spansOfRanges(a.Ranges)
	if custom := in.spansOfRanges(a.Specific.CustomRanges); len(custom) > 0 && slices.Equal(e.Spans, []span{{}}) {
		e.Spans = custom // Go's database has the true range there if its versions are not the module's.
	}
	lastKnown, _ := a.Database.LastKnown.(string)
	for i, s := range e.Spans {
		e.Spans[i] = in.endSpan(s, lastKnown)
		if in.byComponent() {
			e.Spans[i].Architecture = architectureIn(a.Package.PURL)
		}
	}
	if in.system == "" || len(e.Spans) == 0 { // A distribution's list is made from its ranges.
		e.Versions = slices.DeleteFunc(slices.Clone(a.Versions), func(text string) bool {
			version, err := in.parse(text)
			return err != nil || slices.ContainsFunc(e.Spans, func(s span) bool { return s.has(version) })
		})
	}
	urgency, _ := a.Specific.Urgency.(string)
	priority, _ := a.Specific.Priority.(string)
	if own := cmp.Or(rating(urgency), rating(priority), ubuntuRating(a.Severity)); own != "" {
		e.Severity, e.Basis = own, byDistribution
	} else if scored := scoredSeverity(a.Severity); scored != "" && e.Basis < byDistribution {
		e.Severity, e.Basis = scored, byScore
	}
	return e
}

// spansOfRanges leaves out ranges of commits.
func (e *ecosystem) spansOfRanges(ranges []osvRange) (spans []span) {
	for _, r := range ranges {
		if r.Type == "SEMVER" || r.Type == "ECOSYSTEM" {
			spans = append(spans, e.spansOf(r.Events)...)
		}
	}
	return spans
}
