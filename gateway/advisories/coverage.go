package advisories

import (
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

// A table has only the packages that its source follows. Where an image can't show that a package is among them, a record that names
// the package shows it.

// alpineBase has the packages of Alpine's base image, and alpineMain some origins of the repository main that images commonly add.
// Many of them have no record, and all images of Alpine would have gaps without these lists.
var (
	alpineBase = strings.Fields(`alpine-baselayout alpine-baselayout-data alpine-keys alpine-release apk-tools busybox busybox-binsh
		ca-certificates-bundle libapk libc-utils libcrypto3 libssl3 musl musl-utils scanelf ssl_client zlib`)
	alpineMain = strings.Fields(`acl attr bash brotli bzip2 ca-certificates gcc gdbm gmp keyutils libbsd libedit libffi libidn2 libmd
		libpsl libunistring libverto mpdecimal readline skalibs su-exec tzdata utmps yaml`)
)

// whyOutsideSource says why the source of the tables may not follow a package, or returns an empty string. named says that a record
// names the package, in whatever version.
func (t target) whyOutsideSource(p *packages.Package, named bool) string {
	switch {
	case p.Type == packages.Deb && strings.Contains(p.Version, "~bpo"):
		return "they are backports, which the advisories of " + t.name + " don't follow"
	case t.isForFIPS(p) && t.fipsTables == "":
		return "they are builds for FIPS, and the feed has no advisories for those of this release"
	case named:
		return ""
	case t.system == "alpine" && !isKnownInAlpine(p):
		return "no advisory names them, so they may be from Alpine's repository community or another that OSV leaves out"
	case t.otherProduct != "":
		return "no advisory names them, so they may be from " + t.otherProduct + ", whose advisories the feed leaves out"
	case p.Type == packages.Runtime:
		return "no advisory names them, so Bitnami may not follow them"
	}
	return ""
}

func isKnownInAlpine(p *packages.Package) bool {
	isVirtual := strings.HasPrefix(p.Name, ".") // Such a package, like .python-rundeps, only holds others in place.
	return isVirtual || slices.Contains(alpineBase, p.Name) || slices.Contains(alpineMain, p.SourceName)
}

// isForFIPS reports whether a package is one of Ubuntu's certified builds, like 3.0.2-0ubuntu1.17+Fips1 or 1.1.1f-1ubuntu2.fips.7.
func (t target) isForFIPS(p *packages.Package) bool {
	return t.system == "ubuntu" && strings.Contains(strings.ToLower(p.Version), "fips")
}

// tablesFor returns those that a package is compared with.
func (t target) tablesFor(p *packages.Package) string {
	if t.fipsTables != "" && t.isForFIPS(p) {
		return t.fipsTables
	}
	return t.tables
}
