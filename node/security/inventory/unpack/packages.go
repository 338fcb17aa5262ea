package unpack

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	scalibr "github.com/google/osv-scalibr/extractor"
	"github.com/google/osv-scalibr/extractor/filesystem/language/dotnet/depsjson"
	apkmeta "github.com/google/osv-scalibr/extractor/filesystem/os/apk/metadata"
	dpkgmeta "github.com/google/osv-scalibr/extractor/filesystem/os/dpkg/metadata"
	rpmmeta "github.com/google/osv-scalibr/extractor/filesystem/os/rpm/metadata"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// maxFieldBytes bounds each name, version and reason.
const maxFieldBytes = 256

// noVendor stands for a missing one, since lists of the first reader have none at all.
const noVendor = "(none)"

// privateMark takes the place of the metadata of a package that can't be from a public registry.
type privateMark struct{}

// IsProtoable is what osv-scalibr requires of metadata.
func (privateMark) IsProtoable() {}

// clean makes a text from a layer short, valid and free of control characters.
func clean(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text[:min(len(text), maxFieldBytes)], "?"))
}

// listedPackage returns what is kept of an extractor's package, or nil if it is none.
func listedPackage(packageType packages.Type, found *scalibr.Package) *proto.ListedPackage {
	p := &proto.ListedPackage{Type: string(packageType), Name: found.Name, Version: found.Version, License: strings.Join(found.Licenses, " ")}
	switch about := found.Metadata.(type) {
	case *dpkgmeta.Metadata:
		// The extractor would keep only what is configured, but in all states except these the files are there.
		if strings.HasSuffix(about.Status, " not-installed") || strings.HasSuffix(about.Status, " config-files") {
			return nil
		}
		p.SourceName, p.SourceVersion, p.Architecture = about.SourceName, about.SourceVersion, about.Architecture
		p.Vendor = cmp.Or(about.Maintainer, noVendor)
	case privateMark:
		p.Private = true
	case *depsjson.Metadata:
		p.Private = about.Type == "project"
	case *apkmeta.Metadata:
		p.SourceName, p.Architecture = about.OriginName, about.Architecture
	case *rpmmeta.Metadata:
		if found.Name == "gpg-pubkey" { // rpm stores its keys as packages.
			return nil
		}
		p.Epoch, p.Architecture = uint32(about.Epoch), about.Architecture
		p.SourceName, p.SourceVersion = splitSourceRPM(about.SourceRPM)
		p.Vendor = cmp.Or(about.Vendor, noVendor)
	}
	if found.PURLType == string(packages.Extension) {
		p.Type = found.PURLType
	}
	if packageType == packages.NuGet {
		nameRuntimePack(p)
	}
	if packageType == packages.Go && p.GetName() == "go" {
		p.Name = "stdlib"
	}
	if p.GetSourceName() == p.GetName() {
		p.SourceName = ""
	}
	if p.GetSourceVersion() == p.GetVersion() {
		p.SourceVersion = ""
	}
	for _, field := range []*string{&p.Name, &p.Version, &p.SourceName, &p.SourceVersion, &p.Architecture, &p.License, &p.Vendor} {
		*field = clean(*field)
	}
	if p.GetName() == "" {
		return nil
	}
	return p
}

// splitSourceRPM splits a file name like openssl-3.0.7-27.el9.src.rpm. It returns nothing for other names.
func splitSourceRPM(file string) (name, version string) {
	parts := strings.Split(strings.TrimSuffix(strings.TrimSuffix(file, ".src.rpm"), ".nosrc.rpm"), "-")
	if len(parts) < 3 {
		return "", ""
	}
	return strings.Join(parts[:len(parts)-2], "-"), strings.Join(parts[len(parts)-2:], "-")
}

// sortPackages sorts the packages of a file, and drops repeated ones. So equal layers have equal lists.
func sortPackages(found []*proto.ListedPackage) []*proto.ListedPackage {
	compare := func(a, b *proto.ListedPackage) int {
		return cmp.Or(strings.Compare(a.GetName(), b.GetName()), strings.Compare(a.GetVersion(), b.GetVersion()),
			strings.Compare(a.GetArchitecture(), b.GetArchitecture()), strings.Compare(a.GetType(), b.GetType()))
	}
	slices.SortFunc(found, compare)
	return slices.CompactFunc(found, func(a, b *proto.ListedPackage) bool { return compare(a, b) == 0 })
}
