package packages

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/package-url/packageurl-go"
)

// URL returns the package URL of a package in an image with a system, which may be nil.
func (p Package) URL(system *System) string {
	namespace, name, version := "", p.Name, p.Version
	switch p.Type {
	case Deb, APK, RPM:
		return p.systemURL(cmp.Or(system, &System{}))
	case Maven:
		if group, artifact, found := strings.Cut(name, ":"); found {
			namespace, name = group, artifact
		}
	case PyPI:
		name = strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	case Go, NPM, Composer:
		if before, after, found := strings.CutLast(name, "/"); found {
			namespace, name = before, after
		}
	default:
	}
	if p.Type == Go && version == "(devel)" {
		version = ""
	} else if p.Type == Go && p.Name != "stdlib" && version != "" {
		version = "v" + version
	}
	return packageurl.NewPackageURL(string(p.Type), namespace, name, version, nil, "").ToString()
}

func (p Package) systemURL(system *System) string {
	qualifiers := map[string]string{}
	add := func(name, value string, wanted bool) {
		if wanted {
			qualifiers[name] = value
		}
	}
	add("arch", p.Architecture, p.Architecture != "")
	add("distro", system.ID+"-"+system.VersionID, system.ID != "" && system.VersionID != "")
	add("epoch", strconv.Itoa(p.Epoch), p.Epoch != 0)
	// Scanners match advisories by the source package, and look for it in this form.
	switch {
	case p.Type == RPM:
		add("upstream", p.SourceName+"-"+p.SourceVersion+".src.rpm", p.SourceName != "")
	case p.SourceVersion != p.Version:
		add("upstream", p.SourceName+"@"+p.SourceVersion, p.SourceName != "")
	default:
		add("upstream", p.SourceName, p.SourceName != p.Name)
	}
	vendor := system.ID
	if vendor == "rhel" {
		vendor = "redhat"
	}
	return packageurl.NewPackageURL(string(p.Type), vendor, p.Name, p.Version, packageurl.QualifiersFromMap(qualifiers), "").ToString()
}
