package advisories

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// contentSet matches names like rhel-8-for-x86_64-appstream-eus-rpms__8_DOT_6, rhel-9-for-x86_64-baseos-rpms__9 and rhel-7-server-rpms.
var contentSet = regexp.MustCompile(
	`^(?:rhel|ubi)-(\d{1,3})-(?:for-\w+-)?(baseos|appstream|server)(?:-(aus|eus|e4s|tus))?-rpms(?:__\d+_DOT_(\d{1,3})|__\w+)?$`)

// redHatTables returns the products that an image was built from. Each product has fixes of its own, so a guess gives false findings.
// All parts of a product count, since a build names only those from which it has installed something.
func (f *Feed) redHatTables(contentSets []string, minor string) (needed, optional []string) {
	for _, set := range contentSets {
		parts := contentSet.FindStringSubmatch(set)
		if parts == nil {
			continue
		}
		major, part, support := parts[1], parts[2], parts[3]
		product := "Red Hat:enterprise_linux:" + major + "::"
		switch {
		case support != "":
			product = "Red Hat:rhel_" + support + ":" + major + "." + cmp.Or(parts[4], minor) + "::"
		case len(major) > 1: // From release 10 on, the parts are minor releases, and later ones have the fixes for earlier ones.
			product = "Red Hat:enterprise_linux:" + major + "."
			part = "0"
		}
		needed = append(needed, product+part)
		for _, table := range f.Tables {
			if strings.HasPrefix(table.Name, product) {
				optional = append(optional, table.Name)
			}
		}
	}
	optional = slices.DeleteFunc(optional, func(name string) bool { return slices.Contains(needed, name) })
	slices.Sort(needed)
	slices.Sort(optional)
	return slices.Compact(needed), slices.Compact(optional)
}

// sideSet matches the content sets that come with a product.
var sideSet = regexp.MustCompile(`codeready-builder|-(source|debug|optional)-rpms`)

// otherRedHatProduct returns the first content set of a product that has no tables, such as OpenShift; empty for none.
func otherRedHatProduct(contentSets []string) string {
	for _, set := range contentSets {
		if strings.Contains(set, "rhel") && !contentSet.MatchString(set) && !sideSet.MatchString(set) {
			return set
		}
	}
	return ""
}
