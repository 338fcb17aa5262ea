package advisories

import (
	"strings"

	cvss20 "github.com/pandatix/go-cvss/20"
	cvss30 "github.com/pandatix/go-cvss/30"
	cvss31 "github.com/pandatix/go-cvss/31"
	cvss40 "github.com/pandatix/go-cvss/40"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// basis says where a severity comes from. A higher one counts for more.
type basis int

const (
	unrated basis = iota
	byAlias
	byScore
	byDistribution
)

// ratings are the words of distributions and of GitHub. Debian's "not yet assigned" and "end-of-life" are none.
var ratings = map[string]vulnerabilities.Severity{
	"negligible": vulnerabilities.Low, "unimportant": vulnerabilities.Low, "low": vulnerabilities.Low,
	"medium": vulnerabilities.Medium, "moderate": vulnerabilities.Medium,
	"high": vulnerabilities.High, "important": vulnerabilities.High,
	"critical": vulnerabilities.Critical,
}

// rating returns the severity for a word; empty for none. Debian marks a provisional one with asterisks.
func rating(word string) vulnerabilities.Severity {
	return ratings[strings.ToLower(strings.TrimRight(word, "*"))]
}

type osvSeverity struct {
	Type  string `json:"type"`
	Score string `json:"score"`
}

// ubuntuRating returns Ubuntu's priority; empty for none.
func ubuntuRating(severities []osvSeverity) vulnerabilities.Severity {
	for _, s := range severities {
		if s.Type == "Ubuntu" {
			return rating(s.Score)
		}
	}
	return ""
}

// scoredSeverity returns the highest severity by the newest version of CVSS that there is a valid vector of; empty for none.
func scoredSeverity(severities []osvSeverity) (severity vulnerabilities.Severity) {
	for _, kind := range []string{"CVSS_V4", "CVSS_V3", "CVSS_V2"} {
		for _, s := range severities {
			if s.Type != kind {
				continue
			}
			if found := severityOfVector(s.Score); found.Rank() > severity.Rank() {
				severity = found
			}
		}
		if severity != "" {
			break
		}
	}
	return severity
}

func severityOfVector(vector string) vulnerabilities.Severity {
	score := -1.0
	switch version, _, _ := strings.Cut(vector, "/"); version {
	case "CVSS:4.0":
		if v, err := cvss40.ParseVector(vector); err == nil {
			score = v.Score()
		}
	case "CVSS:3.1":
		if v, err := cvss31.ParseVector(vector); err == nil {
			score = v.BaseScore()
		}
	case "CVSS:3.0":
		if v, err := cvss30.ParseVector(vector); err == nil {
			score = v.BaseScore()
		}
	default:
		if v, err := cvss20.ParseVector(vector); err == nil {
			score = min(v.BaseScore(), 8.9) // This version has no rating above high.
		}
	}
	switch {
	case score >= 9:
		return vulnerabilities.Critical
	case score >= 7:
		return vulnerabilities.High
	case score >= 4:
		return vulnerabilities.Medium
	case score >= 0:
		return vulnerabilities.Low
	}
	return ""
}
