package advisories

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

// ecosystem is one of OSV's that packages can be compared with.
type ecosystem struct {
	name string
	kind packages.Type
	// system is the ID in os-release, and releases matches what follows name in the names of its tables. Languages have neither,
	// and rolling distributions have no releases.
	system   string
	releases *regexp.Regexp
	// credit names the authors and the license of its records.
	credit string
}

const github = "the GitHub Advisory Database (CC BY 4.0)"

var ecosystems = []*ecosystem{
	{"AlmaLinux", packages.RPM, "almalinux", regexp.MustCompile(`^(:\d{1,3})?$`), "the AlmaLinux OS Foundation (MIT)"},
	{"Alpine", packages.APK, "alpine", regexp.MustCompile(`^:v\d{1,3}\.\d{1,3}$`), "Alpine Linux's security database (CC BY-SA 4.0)"},
	{"Alpaquita", packages.APK, "alpaquita", regexp.MustCompile(`^:(\d{1,3}|stream)$`), "BellSoft"},
	{"Azure Linux", packages.RPM, "azurelinux", regexp.MustCompile(`^:\d{1,3}$`), "Microsoft"},
	{"Chainguard", packages.APK, "chainguard", nil, "Chainguard, Inc."},
	{"Mageia", packages.RPM, "mageia", regexp.MustCompile(`^:\d{1,3}$`), "Mageia.Org"},
	{"MinimOS", packages.APK, "minimos", nil, "Minimus"},
	{"openEuler", packages.RPM, "openEuler", regexp.MustCompile(`^:\d\d\.\d\d-LTS(-SP\d)?$`), "the openEuler community"},
	{"openSUSE", packages.RPM, "opensuse", regexp.MustCompile(`^:(Leap \d\d\.\d|Tumbleweed)$`), "SUSE LLC (CC BY 4.0)"},
	{"SUSE", packages.RPM, "sles", regexp.MustCompile(`^:Linux Enterprise Server \d\d( SP\d|\.\d)?$`), "SUSE LLC (CC BY 4.0)"},
	{"Wolfi", packages.APK, "wolfi", nil, "Chainguard, Inc."},
	{"Debian", packages.Deb, "debian", regexp.MustCompile(`^(:\d{1,3})?$`), "Debian's security tracker and advisories"},
	{
		"Red Hat", packages.RPM, "rhel",
		regexp.MustCompile(`^:(enterprise_linux|rhel_(aus|eus|e4s|tus)):\d{1,3}(\.\d{1,3})?(::(baseos|appstream|crb|server))?$`), "Red Hat, Inc. (CC BY 4.0)",
	},
	{"Rocky Linux", packages.RPM, "rocky", regexp.MustCompile(`^(:\d{1,3})?$`), "the Rocky Enterprise Software Foundation (BSD)"},
	{
		"Ubuntu", packages.Deb, "ubuntu",
		regexp.MustCompile(`^(:Pro(:FIPS(-preview|-updates)?)?)?:\d\d\.\d\d(:LTS)?$`), "Canonical Ltd. (CC BY-SA 4.0)",
	},
	{name: "Bitnami", kind: packages.Runtime, credit: "the Bitnami Vulnerability Database (Apache 2.0)"},
	{name: "Go", kind: packages.Go, credit: "the Go Authors (CC BY 4.0) and " + github},
	{name: "Maven", kind: packages.Maven, credit: github},
	{name: "npm", kind: packages.NPM, credit: github},
	{name: "NuGet", kind: packages.NuGet, credit: github},
	{name: "Packagist", kind: packages.Composer, credit: github},
	{name: "PyPI", kind: packages.PyPI, credit: "the Python Packaging Advisory Database (CC BY 4.0) and " + github},
	{name: "RubyGems", kind: packages.Gem, credit: github},
	{name: "crates.io", kind: packages.Cargo, credit: "the RustSec Advisory Database (CC0 1.0) and " + github},
}

// Ecosystems returns the names of those that a feed can have. They are also the folders of OSV's bulk export.
func Ecosystems() (names []string) {
	for _, e := range ecosystems {
		names = append(names, e.name)
	}
	return names
}

// ParseEcosystem returns an ecosystem's name as OSV writes it.
func ParseEcosystem(text string) (string, error) {
	if e := findEcosystem(func(e *ecosystem) bool { return strings.EqualFold(e.name, text) }); e != nil {
		return e.name, nil
	}
	return "", fmt.Errorf("%.40q is no ecosystem that atoll knows: use %s", text, strings.Join(Ecosystems(), ", "))
}

func findEcosystem(is func(*ecosystem) bool) *ecosystem {
	if i := slices.IndexFunc(ecosystems, is); i >= 0 {
		return ecosystems[i]
	}
	return nil
}

// ecosystemOfTable returns nil for a name that no image is compared with.
func ecosystemOfTable(name string) *ecosystem {
	return findEcosystem(func(e *ecosystem) bool {
		release, ok := strings.CutPrefix(name, e.name)
		return ok && (e.releases == nil && release == "" || e.releases != nil && e.releases.MatchString(release))
	})
}

// suseModule matches the name of a part of SUSE's server. An image does not say which of them its packages are from.
var suseModule = regexp.MustCompile(`^SUSE:Linux Enterprise Module for .+ (\d\d(?: SP\d)?)$`)

// repositorySuffix matches where a package is published, as in Packagist:https://packages.drupal.org/8. An image does not say that either.
var repositorySuffix = regexp.MustCompile(`:https?://.*| NonFree$`)

// tableOf returns the name of the table for the records of an ecosystem and release.
func tableOf(name string) string {
	name = repositorySuffix.ReplaceAllString(name, "")
	return suseModule.ReplaceAllString(name, "SUSE:Linux Enterprise Server $1")
}

func (e *ecosystem) attribution() string {
	credit := e.credit
	if e.system == "" && e.kind != packages.Runtime {
		credit += "; reports of malicious packages by the OpenSSF (Apache 2.0)"
	}
	return "Shortened from records by " + credit + ", as published by osv.dev. The data comes without warranty."
}

var pythonSeparators = regexp.MustCompile(`[-_.]+`)

// key returns a package's name as tables have it.
func (e *ecosystem) key(name string) string {
	switch e.kind {
	case packages.PyPI:
		return pythonSeparators.ReplaceAllString(strings.ToLower(name), "-")
	case packages.NuGet, packages.Composer:
		return strings.ToLower(name)
	default:
		return name
	}
}

// subject returns the name and the version by which the ecosystem's records know a package.
func (e *ecosystem) subject(p *packages.Package) (name, version string) {
	name, version = p.Name, p.Version
	byBinary := e.system == "rhel" || e.system == "almalinux"
	if e.kind.OfSystem() && !byBinary {
		name, version = cmp.Or(p.SourceName, name), cmp.Or(p.SourceVersion, version)
	}
	// A package with a version of its own, like perl-Errno, has its own epoch too, and that of its source is unknown.
	// The records of the other distributions may leave epochs out.
	if (byBinary || e.system == "rocky") && version == p.Version {
		version = strconv.Itoa(p.Epoch) + ":" + version
	}
	return name, version
}

// kernelFlavors are Ubuntu's builds of Linux for certain machines. Their records make up most of Ubuntu's, and no container runs them.
var kernelFlavors = regexp.MustCompile(
	`^linux-(allwinner|aws|azure|bluefield|fips|gcp|gke|gkeop|hwe|ibm|intel|iot|kvm|lowlatency|lts|nvidia|oem|oracle|raspi2?|realtime|riscv|starfive|xilinx)(-|$)`)

// leavesOut reports whether tables omit the records of a package.
func (e *ecosystem) leavesOut(name string) bool {
	return e.system == "ubuntu" && strings.HasPrefix(name, "linux-") && kernelFlavors.MatchString(name)
}
