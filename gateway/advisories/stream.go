package advisories

import (
	"regexp"
	"strings"
)

// moduleStream matches how Red Hat and its rebuilds name a module in a summary: ruby:3.3, or go-toolset:rhel8.
var moduleStream = regexp.MustCompile(`\b([a-z0-9][\w-]*):(\w+(?:\.\w+)*)`)

// ofOtherStream reports whether a fix for an rpm package is for another stream of a module than the installed version. module is like
// nodejs:20, or empty if it is not known.
func ofOtherStream(installed, module, fixed, summary string) bool {
	modular := strings.Contains(fixed, ".module")
	if fixed == "" || !modular && !strings.Contains(installed, ".module") {
		return false
	}
	if modular != strings.Contains(installed, ".module") {
		return true
	}
	ownName, ownStream, _ := strings.Cut(module, ":")
	// The main package of a module has the stream in its version.
	isIn := func(stream, version string) bool { return strings.HasPrefix(withoutEpoch(version), stream+".") }
	other := isIn(ownStream, installed) && !isIn(ownStream, fixed)
	for _, named := range moduleStream.FindAllStringSubmatch(summary, -1) {
		if named[0] == module {
			return false
		}
		other = other || named[1] == ownName || isIn(named[2], fixed) && !isIn(named[2], installed)
	}
	return other
}
