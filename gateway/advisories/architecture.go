package advisories

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
)

// byComponent reports whether the ecosystem has a record for each flawed component of a package, and for each architecture.
func (e *ecosystem) byComponent() bool { return e.system == "wolfi" || e.system == "chainguard" }

// architectureIn returns that of a package URL; empty for none.
func architectureIn(purl string) string {
	_, query, _ := strings.Cut(purl, "?")
	qualifiers, _ := url.ParseQuery(query) // It returns those that it can read.
	return qualifiers.Get("arch")
}

func (e *entry) architecture() string {
	if len(e.Spans) == 0 {
		return ""
	}
	return e.Spans[0].Architecture
}

// forArchitecture removes the entries of other architectures. They stay for a flaw that has none for this one, since the builds have the
// same source.
func forArchitecture(entries []entry, architecture string) []entry {
	if architecture == "" {
		return entries
	}
	flawOf := func(e entry) string { return cmp.Or(strings.Join(e.Fixes, " "), e.ID) }
	judged := map[string]bool{}
	for _, e := range entries {
		if e.architecture() == architecture {
			judged[flawOf(e)] = true
		}
	}
	return slices.DeleteFunc(entries, func(e entry) bool {
		return e.architecture() != "" && e.architecture() != architecture && judged[flawOf(e)]
	})
}
