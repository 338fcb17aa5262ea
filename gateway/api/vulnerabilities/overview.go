package vulnerabilities

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Overview is what a list says about the findings of an image, on all its platforms together. It leaves out suppressed ones.
type Overview struct {
	State  State  `json:"state" enum:"complete,waiting,unavailable" doc:"Unless it is complete, findings may be missing."`
	Counts Counts `json:"counts"`
	Gaps   bool   `json:"gaps" doc:"The feed does not cover all of the image, or the repository lacks one of its platforms."`
	Feed   Feed   `json:"feed"`
}

// Caveat says in a few words why findings may be missing; empty if the whole image was compared with a recent feed.
func (o Overview) Caveat() string {
	switch {
	case o.State == Waiting:
		return "waiting"
	case o.State != Complete:
		return "not examined"
	case o.Gaps:
		return "parts not scanned"
	case o.Feed.Old:
		return "outdated"
	}
	return ""
}

// String is like "2 critical, 1 low, parts not scanned".
func (o Overview) String() string {
	parts := o.Counts.phrases()
	if caveat := o.Caveat(); caveat != "" {
		parts = append(parts, caveat)
	}
	return cmp.Or(strings.Join(parts, ", "), "no findings")
}

// SeverityCount is the number of vulnerabilities of one severity.
type SeverityCount struct {
	Severity Severity
	Count    int
}

// BySeverity returns the severities that occur, the highest first.
func (c Counts) BySeverity() []SeverityCount {
	all := []SeverityCount{{Critical, c.Critical}, {High, c.High}, {Medium, c.Medium}, {Low, c.Low}, {Unknown, c.Unknown}}
	return slices.DeleteFunc(all, func(s SeverityCount) bool { return s.Count == 0 })
}

func (c Counts) phrases() (phrases []string) {
	for _, s := range c.BySeverity() {
		phrases = append(phrases, fmt.Sprint(s.Count, " ", s.Severity))
	}
	return phrases
}
