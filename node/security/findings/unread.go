package findings

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// maxUnreadExamples is how many files a gap names.
const maxUnreadExamples = 3

// unreadGaps returns a gap for the unread files of installed software, and one for the others.
func unreadGaps(files []packages.UnreadFile) []vulnerabilities.Gap {
	installed := vulnerabilities.Gap{Reason: "the files that describe them could not be understood", Unread: true}
	samples := vulnerabilities.Gap{Reason: "their files could not be understood, and seem to be no installed software"}
	for _, file := range files {
		if file.OfDistribution {
			continue
		}
		gap := &samples
		if isInstalled(file.Path) {
			gap = &installed
		}
		addToGap(gap, file.Path)
	}
	return withoutEmpty(installed, samples)
}

// unidentifiedGaps returns a gap for each kind of file that no package accounts for, and one for the layers that may have more.
func unidentifiedGaps(contents *packages.Contents) []vulnerabilities.Gap {
	gaps := []vulnerabilities.Gap{
		{Kind: packages.Program, Reason: "atoll does not recognize them, and they are in no package of the distribution"},
		{Kind: packages.Jar, Reason: "they don't say which libraries they have"},
		{Kind: packages.Archive, Reason: "atoll does not look into such archives"},
	}
	for _, file := range contents.Unidentified {
		i := slices.IndexFunc(gaps, func(gap vulnerabilities.Gap) bool { return gap.Kind == file.Kind })
		addToGap(&gaps[max(i, 0)], file.Path)
	}
	outdated := vulnerabilities.Gap{Kind: "layer", Reason: "an older release has read them, which found less, and they have yet to be read again"}
	for i, layer := range contents.Layers {
		if layer.Outdated {
			addToGap(&outdated, fmt.Sprint("number ", i+1))
		}
	}
	return withoutEmpty(append(gaps, outdated)...)
}

func addToGap(gap *vulnerabilities.Gap, name string) {
	gap.Packages++
	if len(gap.Examples) < maxUnreadExamples {
		gap.Examples = append(gap.Examples, name)
	}
}

func withoutEmpty(gaps ...vulnerabilities.Gap) []vulnerabilities.Gap {
	return slices.DeleteFunc(gaps, func(gap vulnerabilities.Gap) bool { return gap.Packages == 0 })
}

var (
	// npmRoot matches the package.json of an installed package, as opposed to those in its folders.
	npmRoot = regexp.MustCompile(`/node_modules/(@[^/]+/)?[^/]+/package\.json$`)
	// inLibrary matches what a language's package manager has installed, and libraryTests the test data there.
	inLibrary    = regexp.MustCompile(`/(node_modules|site-packages|dist-packages|gems|vendor|pkg/mod|\.?cache)/`)
	libraryTests = regexp.MustCompile(inLibrary.String() + `.+/(tests?|testdata|fixtures)/`)
)

// isInstalled tells the files of software that an image may run from a library's samples, which are often malformed on purpose.
func isInstalled(path string) bool {
	switch {
	case strings.HasPrefix(path, "/var/lib/dpkg/status.d/"): // Some tools put other files beside those of the packages.
		return false
	case strings.HasSuffix(path, "/package.json"):
		return npmRoot.MatchString(path) || !inLibrary.MatchString(path)
	default:
		return !libraryTests.MatchString(path)
	}
}
