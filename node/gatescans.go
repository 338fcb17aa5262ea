package node

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/node/security/findings"
)

type gateScanner struct{ finder *findings.Finder }

// scan returns an image's findings as gates judge them. To a gate, those of a system that the feed does not cover are unknown,
// and so are those of software that could not be read. Other gaps are in almost every image, as a Go program without a version is.
func (s gateScanner) scan(ctx context.Context, repository, digest string) (gate.Scan, error) {
	result, err := s.finder.Of(ctx, repository, digest)
	if err != nil {
		return gate.Scan{}, err
	}
	scan := gate.Scan{Digest: digest, Unknown: result.Reason, Waiting: result.State == vulnerabilities.Waiting}
	switch {
	case result.State == vulnerabilities.Complete:
	case scan.Unknown == "":
		scan.Unknown = "its vulnerabilities are not known: ask for an exception"
	case scan.Waiting:
		scan.Unknown += ": try again in a minute"
	case s.finder.Cannot() == "": // Otherwise the reason has its remedy.
		scan.Unknown += ": use another image, or ask for an exception"
	}
	if result.Feed != nil {
		scan.Feed = result.Feed.Digest
	}
	for _, gap := range result.NotCovered {
		scan.Gaps = append(scan.Gaps, gap.String())
		if gap.System && scan.Unknown == "" {
			scan.Unknown = gap.Reason + ": use another base image, or ask an operator for such advisories or for an exception"
		}
		if gap.Unread && scan.Unknown == "" {
			scan.Unknown = gap.Examples[0] + " could not be read ('atoll image packages' says why): repair or remove that file, or ask for an exception"
		}
	}
	for _, f := range slices.Concat(result.Findings, result.Suppressed) {
		scan.Findings = append(scan.Findings, gate.Finding{
			IDs: append([]string{f.ID}, f.Aliases...), Severity: string(f.Severity), Package: f.Package, Source: f.Source, Fix: f.Fix,
			Statements: result.StatementsAbout(&f),
		})
	}
	return scan, nil
}
