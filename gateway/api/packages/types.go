// Package packages is the part of the API that tells which packages an image has, and which images have a package.
package packages

import "time"

// Type says which package manager a package belongs to. The values are the types of package URLs.
type Type string

// The types of packages. Deb, APK and RPM are those of operating systems.
const (
	Deb      Type = "deb"
	APK      Type = "apk"
	RPM      Type = "rpm"
	Go       Type = "golang"
	Maven    Type = "maven"
	PyPI     Type = "pypi"
	NPM      Type = "npm"
	Gem      Type = "gem"
	Cargo    Type = "cargo"
	NuGet    Type = "nuget"
	Composer Type = "composer"
	// Extension is for those of VS Code, whose names are not those of npm.
	Extension Type = "vscode-extension"
	// Runtime is for runtimes and servers that are known by their own files.
	Runtime Type = "generic"
)

// OfSystem reports whether packages of the type belong to an operating system.
func (t Type) OfSystem() bool { return t == Deb || t == APK || t == RPM }

// Package is one package in one place of an image. Names and versions are as the image has them.
type Package struct {
	Type Type `json:"type"`
	// Name is group:artifact for Maven, the module for Go, and "stdlib" for Go's standard library.
	Name string `json:"name"`
	// Version has no leading "v" or "go" for Go, and no epoch for rpm. Debian's has its epoch.
	Version string `json:"version"`
	// Epoch is rpm's.
	Epoch int `json:"epoch,omitempty"`
	// SourceName and SourceVersion are set for all packages of a system: the source package of deb and rpm, and the origin of apk.
	// A package of Java has its artifact as SourceName if the group in Name is only a guess.
	SourceName    string `json:"source_name,omitempty"`
	SourceVersion string `json:"source_version,omitempty"`
	Architecture  string `json:"architecture,omitempty"`
	// License is as apk and rpm declare it.
	License string `json:"license,omitempty"`
	// Path is the file that the package was found in.
	Path string `json:"path"`
	// Layer is the digest of the layer that brought this version.
	Layer string `json:"layer"`
	// Owner is the system's package that has installed the file, if one has. Its distribution may have patched it, which Version does
	// not show.
	Owner string `json:"owner,omitempty"`
	// ThirdParty says that Owner, or else this package of the system, is not from the distribution, whose advisories don't cover it.
	ThirdParty bool `json:"third_party,omitempty"`
	// Module is rpm's module and stream, like nodejs:20.
	Module string `json:"module,omitempty"`
	// Private says that the package can't be from a public registry, so malware of that name is another package.
	Private bool `json:"private,omitempty"`
}

// System is an image's operating system, from its os-release.
type System struct {
	// ID is like "debian", VersionID like "12", and Codename like "bookworm".
	ID        string `json:"id"`
	IDLike    string `json:"id_like,omitempty"`
	VersionID string `json:"version_id,omitempty"`
	Codename  string `json:"codename,omitempty"`
	// Name is PRETTY_NAME, and Version is VERSION, like "22.04.4 LTS (Jammy Jellyfish)".
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
	// CPE is CPE_NAME.
	CPE string `json:"cpe,omitempty"`
	// ContentSets are the repositories that Red Hat's images name in their buildinfo, like "rhel-9-for-x86_64-baseos-rpms".
	ContentSets []string `json:"content_sets,omitempty"`
}

// State says whether a layer or an image has been examined.
type State string

// The states. An image is NotExamined if any of its layers is, and otherwise Waiting if any is.
const (
	Examined    State = "examined"
	Waiting     State = "waiting"
	NotExamined State = "not examined"
)

// Layer is what is known about one layer of an image.
type Layer struct {
	Digest string `json:"digest"`
	Bytes  uint64 `json:"bytes"`
	State  State  `json:"state"`
	// Reason says why it is not examined, or why an earlier try has failed.
	Reason string `json:"reason,omitempty"`
	// Outdated says that an older release has read it, and it will be read again.
	Outdated bool `json:"outdated,omitempty"`
}

// UnreadFile looks as if it described packages, but could not be understood.
type UnreadFile struct {
	Path   string `json:"path"`
	Layer  string `json:"layer"`
	Reason string `json:"reason"`
	// OfDistribution says that one of the distribution's own packages has installed it.
	OfDistribution bool `json:"of_distribution,omitempty"`
}

// The kinds of unidentified files.
const (
	Program = "program"
	Jar     = "jar"
	Archive = "archive"
)

// UnidentifiedFile is a program or an archive that neither a listed package nor the distribution accounts for.
type UnidentifiedFile struct {
	// Path is like /app.war!/lib/a.jar for a jar within another.
	Path  string `json:"path"`
	Kind  string `json:"kind" enum:"program,jar,archive"`
	Layer string `json:"layer"`
	// Owner is the third party's package that has installed it, if one has.
	Owner string `json:"owner,omitempty"`
}

// Contents are the packages of one platform's image. Unless State is Examined, packages may be missing, and later layers may have
// removed some of those listed.
type Contents struct {
	Repository string `json:"repository"`
	Digest     string `json:"digest"`
	State      State  `json:"state"`
	// Reason says why the image is not examined, or what it waits for.
	Reason string `json:"reason,omitempty"`
	// System is nil if the image has no os-release.
	System *System `json:"system,omitempty"`
	// Layers are in the image's order, and Packages by type, name, version and path.
	Layers   []Layer      `json:"layers"`
	Packages []Package    `json:"packages"`
	Unread   []UnreadFile `json:"unread,omitempty"`

	Unidentified []UnidentifiedFile `json:"unidentified,omitempty"`
}

// Image names one platform's image among the results of a search.
type Image struct {
	Repository string `json:"repository"`
	Digest     string `json:"digest"`
	// Tags point at it, or at an index that lists it. There may be more than these.
	Tags     []string `json:"tags"`
	Platform string   `json:"platform,omitempty"`
	// Pulled is zero if it never was.
	Pushed  time.Time `json:"pushed"`
	Pulled  time.Time `json:"pulled,omitzero"`
	Running []string  `json:"running,omitempty" doc:"Some of the places where it runs."`
}

// Coverage counts the images that a search has covered, each platform as one.
type Coverage struct {
	Examined    int `json:"examined"`
	Waiting     int `json:"waiting"`
	NotExamined int `json:"not_examined"`
	// Off says that the cluster does not read layers.
	Off bool `json:"off,omitempty"`

	Incomplete bool `json:"incomplete,omitempty" doc:"The numbers leave out images that the search has not come to. The last page counts all."`
}

// Platform is one of the images that a tag or digest names.
type Platform struct {
	Name   string `json:"name,omitempty"`
	Digest string `json:"digest"`
}
