package inventory

import (
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// An image does not record where its packages came from. These are the signs by which a distribution's own are told from a vendor's.
var (
	// vendors has what the distribution's packages name as vendor or maintainer, by the ID in os-release.
	vendors = map[string]*regexp.Regexp{
		"almalinux":           regexp.MustCompile(`^(AlmaLinux|CloudLinux)`),
		"azurelinux":          regexp.MustCompile(`^Microsoft`),
		"mariner":             regexp.MustCompile(`^Microsoft`),
		"mageia":              regexp.MustCompile(`^Mageia`),
		"openEuler":           regexp.MustCompile(`(?i)openeuler`),
		"opensuse-leap":       suse,
		"opensuse-tumbleweed": suse,
		"rhel":                regexp.MustCompile(`^Red Hat`),
		"rocky":               regexp.MustCompile(`^Rocky`),
		"sles":                suse,
		"ubuntu":              regexp.MustCompile(`[@.](ubuntu|canonical)\.com|ubuntu.*@lists\.launchpad\.net`),
	}
	suse = regexp.MustCompile(`^(open)?SUSE`)

	debianAddress = regexp.MustCompile(`[@.]debian\.(org|net)\b|^Debian `)
	// Many of Debian's maintainers use a private address, but they are persons, and number their revisions plainly.
	organization   = regexp.MustCompile(`(?i)\b(team|authors|developers|maintainers?|packag\w+|support|info|release|inc|ltd|llc|gmbh|corp\w*)\b|^\S+( <.*)?$`)
	debianRevision = regexp.MustCompile(`-([1-9]\d*|\d+(\.\d+)+)$`)
	// debianRebuild ends the versions of stable updates and rebuilds.
	debianRebuild = regexp.MustCompile(`([+~]deb\d+u\d+|\+b\d+)$`)
	// foreignMarks are in the versions of well-known other archives.
	foreignMarks = strings.Fields("pgdg PGDG ~ppa +ppa sury .gbp +maria .ngx .remi nodesource 1~bullseye 1~bookworm 1~trixie 1~forky")
)

// isForeignBuild reports whether a package is from a well-known archive beside a distribution.
func isForeignBuild(p *proto.ListedPackage) bool {
	version := p.GetVersion()
	isFromEPEL := p.GetVendor() == "Fedora Project" && strings.Contains(version, ".el")
	return isFromEPEL || slices.ContainsFunc(foreignMarks, func(mark string) bool { return strings.Contains(version, mark) })
}

// builders tells who has built the packages of a system.
type builders struct {
	system    string
	installed map[string]*proto.ListedPackage
	// known has the answers by owner, since most own many files.
	known map[string]bool
}

func (f *folder) builders(system *packages.System) builders {
	b := builders{installed: map[string]*proto.ListedPackage{}, known: map[string]bool{}}
	if system != nil {
		b.system = system.ID
	}
	for _, file := range f.files {
		for _, p := range file.packages {
			if packages.Type(p.GetType()).OfSystem() {
				b.installed[p.GetName()] = p.ListedPackage
			}
		}
	}
	return b
}

// isOfDistribution reports whether a file's owner is one of the distribution's own packages.
func (b builders) isOfDistribution(file *foldedFile) bool {
	owner := b.installed[file.owner]
	isLocal := strings.HasPrefix(file.GetPath(), "opt/") || strings.HasPrefix(file.GetPath(), "usr/local/")
	if owner == nil || isLocal && slices.Contains([]string{"alpine", "debian", "ubuntu"}, b.system) {
		return false
	}
	own, known := b.known[file.owner]
	if !known {
		own = isBuiltBy(b.system, owner, !file.ownerUnmarked)
		b.known[file.owner] = own
	}
	return own
}

// isBuiltBy reports whether a package seems to be a system's own. marked says that it has Debian's changelog, or apk's commit.
func isBuiltBy(system string, p *proto.ListedPackage, marked bool) bool {
	vendor, version := p.GetVendor(), p.GetVersion()
	switch {
	case vendor == "": // Only the mark tells for apk and Chisel.
		return marked
	case isForeignBuild(p):
		return false
	case vendors[system] != nil:
		return vendors[system].MatchString(vendor)
	case system != "debian": // Nothing of such a system is covered.
		return true
	case debianAddress.MatchString(vendor) || debianRebuild.MatchString(version):
		return true
	}
	return marked && debianRevision.MatchString(version) && !organization.MatchString(vendor)
}
