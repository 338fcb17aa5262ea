package demo

import (
	"fmt"
	"slices"
	"strings"
)

// software is a package that an image has.
type software struct {
	// ecosystem is the beginning of its package URL.
	ecosystem, name, version, license string
}

func (s software) purl() string { return "pkg:" + s.ecosystem + "/" + s.name + "@" + s.version }

// system is what a base image has installed.
type system struct {
	id, version, title string
	// kib is the size of its files.
	kib      int
	packages []software
}

const (
	apk = "apk/alpine"
	deb = "deb/debian"
)

var (
	alpine = system{"alpine", "3.99.0", "Alpine Linux v3.99", 3400, []software{
		{apk, "alpine-baselayout", "3.6.8-r1", "GPL-2.0-only"}, {apk, "alpine-keys", "2.5-r0", "MIT"}, {apk, "apk-tools", "2.14.6-r2", "GPL-2.0-only"},
		{apk, "busybox", "1.37.0-r8", "GPL-2.0-only"}, {apk, "ca-certificates-bundle", "20241010-r0", "MPL-2.0"}, {apk, "libcrypto3", "3.3.2-r4", "Apache-2.0"},
		{apk, "libssl3", "3.3.2-r4", "Apache-2.0"}, {apk, "musl", "1.2.5-r8", "MIT"}, {apk, "zlib", "1.3.1-r2", "Zlib"},
	}}
	debian = system{"debian", "99", "Debian GNU/Linux 99", 7900, []software{
		{deb, "base-files", "12.4+deb12u8", "GPL-2.0-or-later"}, {deb, "bash", "5.2.15-2+b7", "GPL-3.0-or-later"}, {deb, "coreutils", "9.1-1", "GPL-3.0-or-later"},
		{deb, "curl", "7.88.1-10+deb12u8", "curl"}, {deb, "libc6", "2.36-9+deb12u9", "LGPL-2.1-or-later"}, {deb, "libssl3", "3.0.15-1~deb12u1", "Apache-2.0"},
		{deb, "tzdata", "2024b-0+deb12u1", "LicenseRef-public-domain"}, {deb, "zlib1g", "1.2.13.dfsg-1", "Zlib"},
	}}
	// oldAlpine lacks some fixes.
	oldAlpine = alpine.with(software{apk, "libssl3", "3.3.2-r1", "Apache-2.0"})
	// webPackages are what the shop's pages install. They have no modules of a language, for which the demo has no advisories.
	webPackages = []software{{apk, "libwebp", "1.4.0-r0", "BSD-3-Clause"}, {apk, "nginx", "1.26.2-r4", "BSD-2-Clause"}}
)

// with returns the system with more packages, or with other versions of some.
func (s system) with(added ...software) system {
	isReplaced := func(p software) bool {
		return slices.ContainsFunc(added, func(a software) bool { return a.name == p.name })
	}
	s.packages = append(slices.DeleteFunc(slices.Clone(s.packages), isReplaced), added...)
	return s
}

// database is that of the system's package manager.
func (s system) database(architecture string) file {
	var database strings.Builder
	path := "var/lib/dpkg/status"
	for _, p := range s.packages {
		if p.ecosystem == apk {
			path = "lib/apk/db/installed"
			machine := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[architecture]
			fmt.Fprintf(&database, "P:%[1]s\nV:%[2]s\nA:%[3]s\nL:%[4]s\no:%[1]s\n\n", p.name, p.version, machine, p.license)
		} else {
			fmt.Fprintf(&database, "Package: %s\nStatus: install ok installed\nArchitecture: %s\nVersion: %s\n\n", p.name, architecture, p.version)
		}
	}
	return file{path, []byte(database.String())}
}

// files are those of the system's layer.
func (s system) files(architecture string) []file {
	return []file{
		{"etc/os-release", fmt.Appendf(nil, "PRETTY_NAME=%q\nID=%s\nVERSION_ID=%q\n", s.title, s.id, s.version)},
		s.database(architecture),
		{"usr/lib/libraries", noise(s.id+architecture, s.kib)},
	}
}
