package unpack

import (
	"archive/zip"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	scalibr "github.com/google/osv-scalibr/extractor"
	"github.com/google/osv-scalibr/extractor/filesystem"
	"github.com/google/osv-scalibr/extractor/filesystem/language/java/archive"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

var (
	// bazelPrefix is what Bazel puts before the name of a jar from Maven.
	bazelPrefix = regexp.MustCompile(`^(processed|header|stamped)_`)
	// classifier is what follows the version in the name of a jar, and fatClassifier marks one with other libraries' classes.
	classifier    = regexp.MustCompile(`-(plain|tests?|runner|runtime|no_aop|jakarta|natives?|(natives-)?(linux|osx|macos|windows)([-_].*)?)$`)
	fatClassifier = regexp.MustCompile(`[-_](all|fat|uber|shaded|shadow|standalone|deploy|jar-with-dependencies)$`)
	// numberedArtifact splits names like log4j-1.2-api-2.17.1, in which the first number is not the version.
	numberedArtifact = regexp.MustCompile(`^(.+-\d[\w.]*-(?:api|spec|impl|core))-(\d+\.\d.*)$`)
	// artifactID tells an artifact from the titles and folders that a jar's manifest may have in its place.
	artifactID = regexp.MustCompile(`^[a-z][a-z0-9._-]*$`)
)

// addJars adds what the extractor has found in an archive of Java, and names the jars that this does not account for.
func addJars(file *proto.ListedFile, input filesystem.ScanInput, found []*scalibr.Package) {
	outermost := input.Path
	if len(found) == 0 { // It is no archive.
		return
	}
	byJar := map[string][]*scalibr.Package{outermost: nil}
	for _, p := range found {
		jar := outermost
		for _, within := range p.Location.Related {
			if archive.IsArchive(within.PathOrEmpty()) {
				jar = within.PathOrEmpty()
			}
		}
		byJar[jar] = append(byJar[jar], p)
	}
	for _, jar := range slices.Sorted(maps.Keys(byJar)) {
		listed, identified := identifyJar(jar, byJar[jar])
		file.Packages = append(file.Packages, listed...)
		switch {
		case identified && (jar != outermost || classRoots(input) <= len(listed)):
		case jar == outermost:
			file.Unidentified = packages.Jar
		default:
			file.UnidentifiedJars = append(file.UnidentifiedJars, clean(strings.TrimPrefix(jar, outermost+"/")))
		}
	}
}

// classRoot matches the folder of a project's classes. Many projects share the first two names in some cases.
var classRoot = regexp.MustCompile(`^(?:org/(?:apache|eclipse)/|(?:com|io)/(?:github|google)/|[a-z]{2,3}/)?[a-z]\w*/`)

// classRoots counts the projects whose classes a jar has. More of them than packages means that it has swallowed unnamed libraries.
func classRoots(input filesystem.ScanInput) int {
	content, ok := input.Reader.(io.ReaderAt)
	if !ok {
		return 0
	}
	jar, err := zip.NewReader(content, input.Info.Size())
	if err != nil {
		return 0 // The extractor has reported it.
	}
	roots := map[string]bool{}
	for _, file := range jar.File {
		if root := classRoot.FindString(file.Name); root != "" && strings.HasSuffix(file.Name, ".class") {
			roots[root] = true
		}
	}
	return len(roots)
}

// identifyJar returns the packages of one jar, without those of the jars within it. It trusts Maven's records most, then the jar's
// name, and then its manifest.
func identifyJar(jar string, found []*scalibr.Package) (listed []*proto.ListedPackage, identified bool) {
	if strings.Contains(jar, ".jar/instrumentation/") { // An agent names its plugins after the libraries that they watch.
		return nil, false
	}
	stem := strings.TrimSuffix(path.Base(jar), path.Ext(jar))
	artifact, version := splitJarName(stem)
	identified = artifact != ""
	group := artifact
	recorded := false
	for _, p := range found {
		ownGroup, ownArtifact, named := strings.Cut(p.Name, ":")
		switch {
		case !named:
		case isFromPOM(p):
			listed = append(listed, &proto.ListedPackage{Type: string(packages.Maven), Name: clean(p.Name), Version: clean(p.Version)})
			recorded = recorded || strings.Contains(stem, ownArtifact) || p.Version == version
			identified = true
		case artifact != "":
			group = ownGroup
		default:
			listed = append(listed, guessedJar(ownGroup, ownArtifact, p.Version))
			identified = identified || artifactID.MatchString(ownArtifact)
		}
	}
	if artifact != "" && !recorded { // The records may all be those of libraries that it has swallowed.
		listed = append(listed, guessedJar(group, artifact, version))
	}
	return listed, identified && !fatClassifier.MatchString(stem)
}

// splitJarName returns the artifact and the version in a jar's name, or nothing. The artifact may begin with its group.
func splitJarName(stem string) (artifact, version string) {
	for _, addition := range []*regexp.Regexp{bazelPrefix, fatClassifier} {
		stem = addition.ReplaceAllString(stem, "")
	}
	named := archive.ParseFilename(stem + ".jar")
	if parts := numberedArtifact.FindStringSubmatch(stem); parts != nil {
		named = &archive.JarProps{ArtifactID: parts[1], Version: parts[2]}
	}
	if named == nil {
		return "", ""
	}
	return named.ArtifactID, classifier.ReplaceAllString(named.Version, "")
}

// guessedJar returns a package whose group is a guess.
func guessedJar(group, artifact, version string) *proto.ListedPackage {
	return &proto.ListedPackage{Type: string(packages.Maven), Name: clean(group + ":" + artifact), Version: clean(version), SourceName: clean(artifact)}
}

// isFromPOM reports whether a package of Java was found in the file that Maven puts into a jar.
func isFromPOM(found *scalibr.Package) bool {
	within := found.Location.Related
	return len(within) > 0 && strings.HasSuffix(within[len(within)-1].PathOrEmpty(), "/pom.properties")
}
