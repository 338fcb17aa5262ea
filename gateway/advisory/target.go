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
