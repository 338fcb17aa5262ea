package advisory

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
	// system is the ID in os-release, and releases matches what follows name in the names of its tables. Languages have neither.
	system   string
	releases *regexp.Regexp
	// credit names the authors and the license of its records.
	credit string
}

const github = "the GitHub Advisory Database (CC BY 4.0)"

var ecosystems = []*ecosystem{
	{"AlmaLinux", packages.RPM, "almalinux", regexp.MustCompile(`^:\d{1,3}$`), "the AlmaLinux OS Foundation (MIT)"},
	{"Alpine", packages.APK, "alpine", regexp.MustCompile(`^:v\d{1,3}\.\d{1,3}$`), "Alpine Linux's security database (CC BY-SA 4.0)"},
	{"Debian", packages.Deb, "debian", regexp.MustCompile(`^:\d{1,3}$`), "Debian's security tracker and advisories"},
	{
		"Red Hat", packages.RPM, "rhel",
		regexp.MustCompile(`^:(enterprise_linux|rhel_(aus|eus|e4s|tus)):\d{1,3}(\.\d{1,3})?(::(baseos|appstream|crb|server))?$`), "Red Hat, Inc. (CC BY 4.0)",
	},
	{"Rocky Linux", packages.RPM, "rocky", regexp.MustCompile(`^:\d{1,3}$`), "the Rocky Enterprise Software Foundation (BSD)"},
	{"Ubuntu", packages.Deb, "ubuntu", regexp.MustCompile(`^(:Pro)?:\d\d\.\d\d(:LTS)?$`), "Canonical Ltd. (CC BY-SA 4.0)"},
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

func (e *ecosystem) attribution() string {
	credit := e.credit
	if e.system == "" {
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
	if e.kind == packages.Deb || e.kind == packages.APK || e.system == "rocky" {
		name, version = cmp.Or(p.SourceName, name), cmp.Or(p.SourceVersion, version)
	}
	// A package with a version of its own, like perl-Errno, has its own epoch too, and that of its source is unknown.
	if e.kind == packages.RPM && version == p.Version {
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

// target says which tables the packages of one type are compared with.
type target struct {
	*ecosystem
	// tables are those that the feed has, separated by line breaks so that a target can be a key.
	tables string
	// gap says why that does not cover the packages; empty if it does.
	gap string
	// ended says that the tables are of a release past its end of life; empty if they are not.
	ended string
}

// targetOf returns the target of an image's packages of one type.
func (f *Feed) targetOf(kind packages.Type, system *packages.System) target {
	e := findEcosystem(func(e *ecosystem) bool {
		return e.kind == kind && (e.system == "" || system != nil && e.system == system.ID)
	})
	switch {
	case e == nil && kind.OfSystem() && system == nil:
		return target{gap: "the image has no os-release that says whose " + string(kind) + " packages these are"}
	case e == nil && kind.OfSystem():
		return target{gap: fmt.Sprintf("atoll has no advisories for the %s packages of %.60s", kind, cmp.Or(system.Name, system.ID))}
	case e == nil:
		return target{gap: "atoll has no advisories for " + string(kind) + " packages"}
	}
	needed, optional := f.tablesOf(e, system)
	t := target{ecosystem: e, ended: f.endOfLife(e, system)}
	if len(needed) == 0 {
		t.gap = "the image does not say which release or product of " + e.name + " it is"
	}
	for _, name := range slices.Backward(needed) {
		if !f.Has(name) {
			t.gap = "the feed has no advisories for " + name
		}
	}
	t.tables = strings.Join(slices.DeleteFunc(append(needed, optional...), func(name string) bool { return !f.Has(name) }), "\n")
	return t
}

var releaseNumbers = regexp.MustCompile(`^(\d{1,3})(?:\.(\d{1,3}))?`)

// tablesOf returns the names of the tables that cover a system, and of those that add to them.
func (f *Feed) tablesOf(e *ecosystem, system *packages.System) (needed, optional []string) {
	if e.system == "" {
		return []string{e.name}, nil
	}
	release := releaseNumbers.FindStringSubmatch(system.VersionID)
	if release == nil {
		return nil, nil
	}
	switch major, minor := release[1], release[2]; e.system {
	case "alpine":
		return []string{"Alpine:v" + release[0]}, nil
	case "ubuntu":
		name := release[0]
		if year, _ := strconv.Atoi(major); year%2 == 0 && minor == "04" {
			name += ":LTS"
		}
		return []string{"Ubuntu:" + name}, []string{paidTables + name}
	case "rhel":
		return f.redHatTables(system.ContentSets, cmp.Or(minor, "0"))
	default:
		return []string{e.name + ":" + major}, nil
	}
}

// paidTables begins the names of tables whose fixes need a subscription.
const paidTables = "Ubuntu:Pro:"

// contentSet matches names like rhel-8-for-x86_64-appstream-eus-rpms__8_DOT_6, and rhel-7-server-rpms.
var contentSet = regexp.MustCompile(
	`^(?:rhel|ubi)-(\d{1,3})-(?:for-\w+-)?(baseos|appstream|server)(?:-(aus|eus|e4s|tus))?-rpms(?:__\d+_DOT_(\d{1,3}))?$`)

// redHatTables returns the products that an image was built from. Each product has fixes of its own, so a guess gives false findings.
func (f *Feed) redHatTables(contentSets []string, minor string) (needed, optional []string) {
	for _, set := range contentSets {
		parts := contentSet.FindStringSubmatch(set)
		if parts == nil {
			continue
		}
		switch major, part, support := parts[1], parts[2], parts[3]; {
		case support != "":
			needed = append(needed, "Red Hat:rhel_"+support+":"+major+"."+cmp.Or(parts[4], minor)+"::"+part)
		case len(major) == 1:
			needed, optional = append(needed, "Red Hat:enterprise_linux:"+major+"::"+part), append(optional, "Red Hat:enterprise_linux:"+major+"::crb")
		default: // From release 10 on, a product is a minor release, and later ones have the fixes for earlier ones.
			first := "Red Hat:enterprise_linux:" + major + "."
			needed = append(needed, first+"0")
			for _, table := range f.Tables {
				if strings.HasPrefix(table.Name, first) && table.Name != first+"0" {
					optional = append(optional, table.Name)
				}
			}
		}
	}
	slices.Sort(needed)
	slices.Sort(optional)
	return slices.Compact(needed), slices.Compact(optional)
}
