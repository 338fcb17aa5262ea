package advisories

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/google/osv-scalibr/semantic"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

// maxVersionBytes bounds a version, whose numbers are compared with any precision.
const maxVersionBytes = 200

var (
	errVersion = errors.New("not a version")
	// Package semantic gives an order to any text, so only what begins like a version gets there.
	likeVersion = regexp.MustCompile(`^[vV]?[0-9][0-9A-Za-z.+~:^_!-]*$`)
	// goRelease matches Go's own names of releases, like 1.21 and 1.21rc2, and what builds add to them.
	goRelease = regexp.MustCompile(`^(?:go)?(\d+\.\d+)(\.\d+)?(?:(beta|rc)(\d+))?(?:[ -].*)?$`)
)

// parse reads a version of the ecosystem.
func (e *ecosystem) parse(text string) (semantic.Version, error) {
	if len(text) > maxVersionBytes || !likeVersion.MatchString(text) {
		return nil, errVersion
	}
	if e.kind == packages.RPM {
		return semantic.Parse(text, "Red Hat")
	}
	return semantic.Parse(text, e.name)
}

// installed returns a package's version as records write it.
func (e *ecosystem) installed(name, version string) string {
	if e.system == "azurelinux" {
		return withoutAzureTag(version)
	}
	if e.kind == packages.Runtime && name == "java" { // 1.8.0_352 is 8.0.352, and 17.0.4.1 is no release before 17.0.4.
		numbers := strings.Split(strings.ReplaceAll(strings.TrimPrefix(version, "1."), "_", "."), ".")
		return strings.Join(numbers[:min(len(numbers), 3)], ".")
	}
	if e.kind != packages.Go || name != "stdlib" {
		return version
	}
	parts := goRelease.FindStringSubmatch(version)
	switch {
	case parts == nil:
		return version
	case parts[2] == "":
		parts[2] = ".0"
	}
	if parts[3] != "" {
		return parts[1] + parts[2] + "-" + parts[3] + "." + parts[4]
	}
	return parts[1] + parts[2]
}

// span is a range of affected versions. It begins with From, or before all versions. It ends before Fixed or Before, with Last,
// or never.
type span struct {
	From  string `json:"from,omitempty"`
	Fixed string `json:"fixed,omitempty"`
	Last  string `json:"last,omitempty"`
	// Before is no fix, since it may not be published where the package is.
	Before string `json:"before,omitempty"`
	// Architecture is that of the builds that the range is for; empty for all.
	Architecture string `json:"arch,omitempty"`
}

func (s span) has(version semantic.Version) bool {
	is := func(bound string, holds func(order int) bool) bool {
		if bound == "" || len(bound) > maxVersionBytes {
			return true
		}
		order, err := version.CompareStr(bound)
		return err != nil || holds(order) // A bound that can't be read excludes nothing.
	}
	return is(s.From, func(order int) bool { return order >= 0 }) && is(s.Fixed, func(order int) bool { return order < 0 }) &&
		is(s.Last, func(order int) bool { return order <= 0 }) && is(s.Before, func(order int) bool { return order < 0 })
}

// endSpan gives an endless span the end that GitHub states beside it, like "< 0.19.3" or "<= 1.2".
func (e *ecosystem) endSpan(s span, lastKnown string) span {
	operator, text, _ := strings.Cut(lastKnown, " ")
	end, err := e.parse(text)
	if err != nil || s.Fixed != "" || s.Last != "" || !s.has(end) {
		return s
	}
	switch operator {
	case "<":
		s.Before = text
	case "<=":
		s.Last = text
	}
	return s
}

// osvEvent is one of a range. It has one of its fields.
type osvEvent struct {
	Introduced   string `json:"introduced"`
	Fixed        string `json:"fixed"`
	LastAffected string `json:"last_affected"`
}

// spansOf turns the events of a range, which may be in any order, into spans. If a version can't be read, they keep their order.
func (e *ecosystem) spansOf(events []osvEvent) (spans []span) {
	events = slices.DeleteFunc(slices.Clone(events), func(event osvEvent) bool { return event == osvEvent{} })
	if len(events) > 2 || len(events) == 2 && events[0].Introduced == "" {
		events = e.sorted(events)
	}
	open := false
	for _, event := range events {
		switch {
		case event.Introduced == "0" && !open:
			spans, open = append(spans, span{}), true
		case event.Introduced != "" && !open:
			spans, open = append(spans, span{From: event.Introduced}), true
		case event.Introduced == "" && open:
			spans[len(spans)-1].Fixed, spans[len(spans)-1].Last, open = event.Fixed, event.LastAffected, false
		}
	}
	return spans
}

func (e *ecosystem) sorted(events []osvEvent) []osvEvent {
	var first, rest []osvEvent
	versions := map[osvEvent]semantic.Version{}
	for _, event := range events {
		if event.Introduced == "0" {
			first = append(first, event)
			continue
		}
		version, err := e.parse(event.Introduced + event.Fixed + event.LastAffected)
		if err != nil {
			return events
		}
		rest, versions[event] = append(rest, event), version
	}
	slices.SortStableFunc(rest, func(a, b osvEvent) int {
		order, _ := versions[a].Compare(versions[b]) // fails only between ecosystems
		return order
	})
	return append(first, rest...)
}

func withoutEpoch(version string) string { return version[strings.Index(version, ":")+1:] }

// azureTag ends the versions of Azure Linux, but only in some of its records.
var azureTag = regexp.MustCompile(`\.(azl|cm)\d+$`)

func withoutAzureTag(version string) string { return azureTag.ReplaceAllString(version, "") }
