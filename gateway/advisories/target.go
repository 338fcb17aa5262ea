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

// target says which tables the packages of one type are compared with.
type target struct {
	*ecosystem
	// tables are those that the feed has, separated by line breaks so that a target can be a key.
	tables string
	// gap says why that does not cover the packages; empty if it does.
	gap string
	// failed says that the ecosystem was wanted, and has never been loaded.
	failed bool
	// ended says that the tables are of a release past its end of life; empty if they are not.
	ended string
	// fipsTables take the place of tables for Ubuntu's builds for FIPS.
	fipsTables string
	// otherProduct is a content set of the image that no table covers; empty for none.
	otherProduct string
}

// targetOf returns the target of an image's packages of one type.
func (f *Feed) targetOf(kind packages.Type, system *packages.System) target {
	e := findEcosystem(func(e *ecosystem) bool {
		return e.kind == kind && (e.system == "" || system != nil && e.system == familyOf(system))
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
	switch {
	case len(needed) == 0:
		t.gap = "the image does not say which release or product of " + e.name + " it is"
	case e.system == "ubuntu":
		t.fipsTables = f.fipsTables(needed[0])
	case e.system == "rhel":
		t.otherProduct = otherRedHatProduct(system.ContentSets)
	}
	for _, name := range slices.Backward(needed) {
		if !f.Has(name) {
			t.gap = "the feed has no advisories for " + name
		}
	}
	if t.failed = t.gap != "" && len(f.TablesOf(e.name)) == 0 && f.ArchiveOf(e.name).Fault != ""; t.failed {
		t.gap = "the advisories for " + e.name + " could not be loaded"
	}
	t.tables = strings.Join(slices.DeleteFunc(append(needed, optional...), func(name string) bool { return !f.Has(name) }), "\n")
	return t
}

func familyOf(system *packages.System) string {
	switch system.ID {
	case "opensuse-leap", "opensuse-tumbleweed":
		return "opensuse"
	case "mariner":
		return "azurelinux"
	}
	return system.ID
}

var releaseNumbers = regexp.MustCompile(`^(\d{1,3})(?:\.(\d{1,3}))?`)

// tablesOf returns the names of the tables that cover a system, and of those that add to them.
func (f *Feed) tablesOf(e *ecosystem, system *packages.System) (needed, optional []string) {
	switch {
	case e.releases == nil:
		return []string{e.name}, nil
	case system.ID == "opensuse-tumbleweed":
		return []string{"openSUSE:Tumbleweed"}, nil
	case e.system == "alpaquita":
		return []string{"Alpaquita:" + system.VersionID}, nil
	case e.system == "openEuler": // Its version is like "22.03 (LTS-SP3)".
		return []string{"openEuler:" + strings.NewReplacer(" ", "-", "(", "", ")", "").Replace(system.Version)}, nil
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
	case "opensuse":
		return []string{"openSUSE:Leap " + release[0]}, nil
	case "sles":
		name := release[0]
		if major < "16" {
			name = strings.Replace(name, ".", " SP", 1)
		}
		return []string{"SUSE:Linux Enterprise Server " + name}, nil
	case "rhel":
		return f.redHatTables(system.ContentSets, cmp.Or(minor, "0"))
	default:
		return []string{e.name + ":" + major}, []string{e.name} // A record that names no release is for all.
	}
}

// paidTables begins the names of tables whose fixes need a subscription.
const paidTables = "Ubuntu:Pro:"

// fipsTables returns the table of a release of Ubuntu with those of its builds for FIPS, or an empty string if the feed lacks either.
// An image does not say which of their archives it uses.
func (f *Feed) fipsTables(ordinary string) string {
	names := []string{ordinary}
	for _, archive := range []string{"FIPS", "FIPS-preview", "FIPS-updates"} {
		if name := paidTables + archive + strings.TrimPrefix(ordinary, "Ubuntu"); f.Has(name) {
			names = append(names, name)
		}
	}
	if len(names) == 1 || !f.Has(ordinary) {
		return ""
	}
	return strings.Join(names, "\n")
}
