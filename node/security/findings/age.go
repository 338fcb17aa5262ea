package findings

import (
	"context"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

func (f *Finder) ages(config *advisories.Feed) []vulnerabilities.Ecosystem {
	return config.Ages(f.Now(), f.maxAge())
}

// describeFor describes a feed for an answer that rests on some of its ecosystems.
func (f *Finder) describeFor(by *feed, ecosystems []string) *vulnerabilities.Feed {
	described := f.describe(by)
	if described.Old {
		return described
	}
	var outdated []string
	for _, ecosystem := range f.ages(by.Feed) {
		if ecosystem.Old && slices.Contains(ecosystems, ecosystem.Name) {
			outdated = append(outdated, ecosystem.Name)
		}
	}
	described.Old = len(outdated) > 0
	described.Outdated = strings.Join(outdated, ", ")
	return described
}

// judgeAge has a report say which of its ecosystems are outdated.
func (f *Finder) judgeAge(ctx context.Context, report *vulnerabilities.Report) error {
	if report.Feed == nil {
		return nil
	}
	by, err := f.feed(ctx, report.Feed.Digest)
	if err == nil {
		report.Feed = f.describeFor(by, ecosystemsOf(report))
	}
	return err
}

func ecosystemsOf(report *vulnerabilities.Report) (names []string) {
	for _, table := range report.Tables {
		name, _, _ := strings.Cut(table.Name, ":")
		names = append(names, name)
	}
	return names
}
