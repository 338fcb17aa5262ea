package advisories

import (
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// Some records match a package, and yet say nothing about the security of an image.

// bugErrata matches the ids of advisories for bugs and enhancements by Red Hat, AlmaLinux, Rocky Linux and SUSE.
var bugErrata = regexp.MustCompile(`^(RH|AL|RL)[BE]A-|^(open)?SUSE-[RFO]U-`)

func (e *entry) fixesOnlyBugs() bool { return len(e.Fixes) == 0 && bugErrata.MatchString(e.ID) }

// malwareSummary matches how GitHub titles its reports of malicious packages.
var malwareSummary = regexp.MustCompile(`(?i)^(malicious (package|code)|malware) in `)

// isNamesake reports whether a finding is malware that a stranger has published under the name of a private package. Other findings
// count, since advisories also name applications that are built from their source.
func isNamesake(f *vulnerabilities.Finding, p *packages.Package) bool {
	isMalware := func(id string) bool { return strings.HasPrefix(id, "MAL-") }
	return p.Private && (isMalware(f.ID) || slices.ContainsFunc(f.Aliases, isMalware) || malwareSummary.MatchString(f.Summary))
}

// kernelHeaders matches the packages with Linux's header files, to which all records of the kernel apply.
var kernelHeaders = regexp.MustCompile(`^(linux-libc-dev|linux-headers|kernel-(cross-)?headers|kernel-devel)(-|$)`)

// whyNotCompared says why a package is not compared, or returns an empty string.
func whyNotCompared(p *packages.Package) string {
	switch {
	case p.Type.OfSystem() && kernelHeaders.MatchString(p.Name):
		return "they are the kernel's headers, and a container runs on the kernel of its host"
	case p.Type.OfSystem() && p.ThirdParty:
		return "they are not from the distribution, so only the runtimes and libraries in them are compared"
	case p.Type == packages.NPM && isLibraryTestData(p.Path):
		return "they are test data of a library"
	}
	return ""
}

var testFolders = []string{"test", "tests", "__tests__", "fixtures", "__fixtures__"}

// isLibraryTestData reports whether a file is among the tests of an installed package of npm.
func isLibraryTestData(path string) bool {
	_, below, _ := strings.Cut(path, "/node_modules/")
	isPackageName := true
	for name := range strings.SplitSeq(below, "/") {
		if !isPackageName && slices.Contains(testFolders, name) {
			return true
		}
		isPackageName = name == "node_modules" || isPackageName && strings.HasPrefix(name, "@")
	}
	return false
}
