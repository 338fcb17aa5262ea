package advisories

import "strings"

// Advisories know a package of Java as GROUP:ARTIFACT. Only jars that Maven has built say their group. For the others, Spring's and
// Tomcat's among them, the group in the inventory is a guess, and often a wrong one.

// withoutGroup returns the artifact of a name of Maven, and any other name as it is.
func withoutGroup(name string) string { return name[strings.LastIndexByte(name, ':')+1:] }

// mayBeArtifact reports whether an advisory's package may be one whose group is a guess. Many groups have an artifact like "core", so
// a single word counts only in a group that is named after it, as in com.h2database:h2.
func mayBeArtifact(named, guessed string) bool {
	group, artifact, _ := strings.Cut(named, ":")
	return artifact == withoutGroup(guessed) && (strings.ContainsAny(artifact, "-._") || strings.Contains(group, artifact))
}

// maxGroupSplits bounds the lookups for one jar.
const maxGroupSplits = 10

// withGroupInName returns what a jar may be if its name begins with its group. Quarkus and sbt put a dot after that, Ivy an underscore,
// and Maven's assemblies a hyphen.
func withGroupInName(guessed string) (names []string) {
	artifact := withoutGroup(guessed)
	for i, letter := range artifact {
		endsGroup := letter == '.' || (letter == '-' || letter == '_') && strings.Contains(artifact[:i], ".")
		if endsGroup && len(names) < maxGroupSplits {
			names = append(names, artifact[:i]+":"+artifact[i+1:])
		}
	}
	return names
}
