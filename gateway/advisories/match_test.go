package advisories

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	critical = `"severity":[{"type":"CVSS_V3","score":"CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"}]`
	medium   = `"severity":[{"type":"CVSS_V3","score":"CVSS:3.0/AV:L/AC:H/PR:L/UI:R/S:U/C:H/I:N/A:N"}]`
)

var testRecords = []string{
	record("T-1", "", affects("npm", "ranges", "fixed=1.5.0 last_affected=3.1.0 introduced=3.0.0 introduced=0")),
	record("T-2", "", affects("npm", "listed", "introduced=1.0.0 fixed=1.1.0", `"versions":["1.0.0","0.4.0"]`)),
	record("T-3", `"withdrawn":"2026-01-01T00:00:00Z"`, affects("npm", "withdrawn", "introduced=0")),
	record("T-4", "", `{"package":{"ecosystem":"npm","name":"commits"},"ranges":[{"type":"GIT","events":[{"introduced":"0"},{"fixed":"abc"}]}]}`),
	record("MAL-1", "", affects("npm", "evil", "introduced=0")),
	record("PYSEC-1", `"aliases":["GHSA-1"]`, affects("PyPI", "Zope.Interface", "introduced=0 fixed=2.0")),
	record("GHSA-1", `"aliases":["CVE-2026-0001"],`+medium, affects("PyPI", "zope-interface", "introduced=1.0 fixed=2.0.1")),
	record("GO-1", `"aliases":["CVE-2026-0001"]`, affects("Go", "stdlib", "introduced=1.21.0-0 fixed=1.21.0-rc.3")),
	record("GO-2", "", affects("Go", "example.com/m", "introduced=0", `"ecosystem_specific":{"custom_ranges":`+ranges("introduced=2.0.0 fixed=2.1.0")+`}`)),
	record("GHSA-2", `"database_specific":{"severity":"MODERATE"}`, affects("NuGet", "Some.Lib", "introduced=0 fixed=4.0.0")),
	record("GHSA-3", `"severity":[{"type":"CVSS_V2","score":"AV:N/AC:L/Au:N/C:C/I:C/A:C"}]`, affects("RubyGems", "rack", "introduced=0 fixed=2.2.3.1")),
	record("RUSTSEC-1", `"severity":[{"type":"CVSS_V3","score":"nonsense"}]`, affects("crates.io", "time", "introduced=0.0.0-0 fixed=0.2.23")),

	record("DEBIAN-CVE-2026-0002", critical, affects("Debian:12", "zlib", "introduced=0 fixed=1:1.2-2", `"ecosystem_specific":{"urgency":"unimportant"}`)),
	record("DEBIAN-CVE-2026-0003", critical, affects("Debian:12", "zlib", "introduced=0 fixed=1:1.2-2", `"ecosystem_specific":{"urgency":"not yet assigned"}`)),
	record("DSA-1", `"upstream":["CVE-2026-0001","CVE-2026-0002","DEBIAN-CVE-2026-0002","CVE-2026-0009"]`, affects("Debian:12", "zlib", "introduced=0 fixed=1:1.2-2")),
	record("UBUNTU-CVE-2026-0004", `"severity":[{"type":"Ubuntu","score":"high"}]`,
		affects("Ubuntu:22.04:LTS", "tar", "introduced=0"), affects("Ubuntu:Pro:22.04:LTS", "tar", "introduced=0 fixed=1.0-1+esm1"),
		affects("Ubuntu:25.04", "tar", "introduced=0 fixed=1.0-2"), affects("Ubuntu:Pro:22.04:LTS:Realtime:Kernel", "tar", "introduced=0"),
		affects("Ubuntu:22.04:LTS", "linux-aws-5.19", "introduced=0")),
	record("ALSA-1", `"summary":"Important: openssl update","related":["CVE-2026-0005"]`, affects("AlmaLinux:9", "openssl-libs", "introduced=0 fixed=1:3.0.7-2.el9")),
	record("RLSA-1", `"summary":"Low: ruby:3.3 update","related":["CVE-2026-0006"]`, affects("Rocky Linux:9", "ruby", "introduced=0 fixed=0:3.3.1-2.module+el9.4")),
	record("RLSA-2", `"summary":"Low: perl update","related":["CVE-2026-0008"]`, affects("Rocky Linux:9", "perl", "introduced=0 fixed=4:5.32.1-481.el9")),
	record("RHSA-1", `"upstream":["CVE-2026-0007"],`+critical,
		affects("Red Hat:enterprise_linux:9::baseos", "curl", "introduced=0 fixed=0:7.76.1-26.el9"),
		affects("Red Hat:rhel_eus:9.2::baseos", "curl", "introduced=0 fixed=0:7.76.1-23.el9_2.4"),
		affects("Red Hat:enterprise_linux:10.0", "git", "introduced=0 fixed=0:2.0-1.el10"), affects("Red Hat:enterprise_linux:10.1", "curl", "introduced=0 fixed=0:8.9-2.el10")),
}

func TestMatch(t *testing.T) {
	m := compile(t, testRecords...).matcher(t)
	ubi, eus := system("rhel", "9.2", "ubi-9-for-x86_64-baseos-rpms"), system("rhel", "9.2", "rhel-9-for-aarch64-baseos-eus-rpms")
	for _, c := range []struct {
		name   string
		system *packages.System
		packages.Package
		want string
	}{
		{"events in any order", nil, pkg("npm", "ranges", "1.4.9"), "T-1 unknown 1.5.0"},
		{"fixed excludes", nil, pkg("npm", "ranges", "1.5.0"), ""},
		{"introduced includes", nil, pkg("npm", "ranges", "3.0.0"), "T-1 unknown"},
		{"last affected includes", nil, pkg("npm", "ranges", "3.1.0"), "T-1 unknown"},
		{"after the last affected", nil, pkg("npm", "ranges", "3.1.1"), ""},
		{"listed outside the range", nil, pkg("npm", "listed", "0.4.0"), "T-2 unknown"},
		{"not listed", nil, pkg("npm", "listed", "0.5.0"), ""},
		{"withdrawn", nil, pkg("npm", "withdrawn", "1.0.0"), ""},
		{"malicious", nil, pkg("npm", "evil", "1.0.0"), "MAL-1 critical"},
		{"aliases merge, and the later fix counts", nil, pkg("pypi", "zope_interface", "1.1"), "CVE-2026-0001 medium 2.0.1"},
		{"Go's release candidate", nil, pkg("golang", "stdlib", "1.21rc2"), "CVE-2026-0001 medium 1.21.0-rc.3"},
		{"Go's experiments", nil, pkg("golang", "stdlib", "1.21.0 X:boringcrypto"), ""},
		{"in a custom range", nil, pkg("golang", "example.com/m", "2.0.1+incompatible"), "GO-2 unknown 2.1.0"},
		{"outside a custom range", nil, pkg("golang", "example.com/m", "2.1.0"), ""},
		{"GitHub's word", nil, pkg("nuget", "some.lib", "3.9"), "GHSA-2 medium 4.0.0"},
		{"CVSS 2 ends at high", nil, pkg("gem", "rack", "2.2.3"), "GHSA-3 high 2.2.3.1"},
		{"a bad vector", nil, pkg("cargo", "time", "0.1.45"), "RUSTSEC-1 unknown 0.2.23"},
		{
			"the source's name and version; the distribution's rating, then the score, then an alias's", system("debian", "12"),
			packages.Package{Type: "deb", Name: "zlib1g", Version: "2:9-1+b1", SourceName: "zlib", SourceVersion: "1:1.2-1"},
			"CVE-2026-0003 critical 1:1.2-2; CVE-2026-0001 medium 1:1.2-2; CVE-2026-0002 low 1:1.2-2; CVE-2026-0009 unknown 1:1.2-2",
		},
		{"a paid fix", system("ubuntu", "22.04"), pkg("deb", "tar", "1.0-1"), "CVE-2026-0004 high 1.0-1+esm1 (paid)"},
		{"the paid fix is installed", system("ubuntu", "22.04"), pkg("deb", "tar", "1.0-1+esm1"), ""},
		{"Ubuntu without long support", system("ubuntu", "25.04"), pkg("deb", "tar", "1.0-1"), "CVE-2026-0004 high 1.0-2"},
		{"a binary's name", system("almalinux", "9.4"), packages.Package{Type: "rpm", Name: "openssl-libs", SourceName: "openssl", Epoch: 1, Version: "3.0.7-1.el9"}, "CVE-2026-0005 high 1:3.0.7-2.el9"},
		{"the epoch counts", system("almalinux", "9.4"), packages.Package{Type: "rpm", Name: "openssl-libs", Epoch: 1, Version: "3.0.7-2.el9"}, ""},
		{"a module's stream", system("rocky", "9.4"), pkg("rpm", "ruby", "3.3.0-1.module+el9.4"), "CVE-2026-0006 low 3.3.1-2.module+el9.4"},
		{"another stream", system("rocky", "9.4"), pkg("rpm", "ruby", "3.1.0-1.module+el9.4"), ""},
		{
			"an epoch that is not the source's", system("rocky", "9.4"),
			packages.Package{Type: "rpm", Name: "perl-Errno", Version: "1.30-481.el9", SourceName: "perl", SourceVersion: "5.32.1-481.el9"}, "",
		},
		{
			"the same before the fix", system("rocky", "9.4"),
			packages.Package{Type: "rpm", Name: "perl-Other", Epoch: 5, Version: "1.30-480.el9", SourceName: "perl", SourceVersion: "5.32.1-480.el9"},
			"CVE-2026-0008 low 4:5.32.1-481.el9",
		},
		{"no module", system("rocky", "9.4"), pkg("rpm", "ruby", "3.0.7-1.el9"), ""},
		{"Red Hat's main product", ubi, pkg("rpm", "curl", "7.76.1-23.el9_2.4"), "CVE-2026-0007 critical 7.76.1-26.el9"},
		{"a product with its own fix", eus, pkg("rpm", "curl", "7.76.1-23.el9_2.4"), ""},
		{"a later minor release", system("rhel", "10.0", "rhel-10-for-x86_64-baseos-rpms"), pkg("rpm", "curl", "8.9-1.el10"), "CVE-2026-0007 critical 8.9-2.el10"},
	} {
		t.Run(c.name, func(t *testing.T) {
			report := match(t, m, c.system, c.Package)
			if got := brief(report); got != c.want || report.Compared != 1 || len(report.NotCovered) > 0 {
				t.Errorf("got %q, with %d compared and gaps %v; want %q", got, report.Compared, report.NotCovered, c.want)
			}
		})
	}
	found := match(t, m, nil, pkg("pypi", "zope.interface", "1.1")).Findings[0]
	if want := []string{"GHSA-1", "PYSEC-1"}; !slices.Equal(found.Aliases, want) {
		t.Errorf("the aliases are %q, want %q", found.Aliases, want)
	}
}

func TestWhatIsNotCoveredIsNamed(t *testing.T) {
	m := compile(t, testRecords...).matcher(t)
	owned := packages.Package{Type: "npm", Name: "evil", Version: "1.0.0", Owner: "node-evil"}
	for _, c := range []struct {
		system *packages.System
		packages.Package
		want     string
		ofSystem bool
	}{
		{system("debian", "13"), pkg("deb", "zlib", "1"), "no advisories for Debian:13", true},
		{system("debian", ""), pkg("deb", "zlib", "1"), "which release", true},
		{system("fedora", "40"), pkg("rpm", "curl", "1"), "rpm packages of fedora", true},
		{system("debian", "12"), pkg("apk", "zlib", "1"), "apk packages of debian", true},
		{nil, pkg("deb", "zlib", "1"), "no os-release", true},
		{system("rhel", "9.2"), pkg("rpm", "curl", "1"), "which release or product", true},
		{system("rhel", "9.2", "ubi-9-for-x86_64-baseos-rpms", "ubi-9-for-x86_64-appstream-rpms"), pkg("rpm", "git", "1"), "enterprise_linux:9::appstream", true},
		{system("ubuntu", "22.04"), pkg("deb", "linux-aws-5.19", "1"), "leaves out kernels", false},
		{nil, pkg("maven", "a:b", "1"), "no advisories for Maven", false},
		{nil, pkg("golang", "example.com/m", "(devel)"), "no version", false},
		{nil, pkg("npm", "evil", strings.Repeat("9", 300)), "no version", false},
		{system("fedora", "40"), owned, "belong to packages of the system", false},
	} {
		report := match(t, m, c.system, c.Package)
		if len(report.NotCovered) != 1 || !strings.Contains(report.NotCovered[0].Reason, c.want) || report.NotCovered[0].System != c.ofSystem || report.Compared+len(report.Findings) > 0 {
			t.Errorf("%+v on %+v: got %+v, want a gap with %q", c.Package, c.system, report, c.want)
		}
	}
	if report := match(t, m, system("debian", "12"), pkg("deb", "node-evil", "1"), owned); report.Owned != 1 || len(report.Findings)+len(report.NotCovered) > 0 {
		t.Errorf("a package that the system owns is not left to it: %+v", report)
	}
}

func TestOnlyNeededTablesAreOpened(t *testing.T) {
	whole := compile(t, testRecords...).matcher(t)
	var opened []string
	broken := errors.New("the shards are away")
	m := NewMatcher(whole.Feed, func(ctx context.Context, table Table) (io.ReaderAt, error) {
		if opened = append(opened, table.Name); len(opened) == 1 {
			return nil, broken
		}
		return whole.open(ctx, table)
	})
	evil := pkg("npm", "evil", "1.0.0")
	if err := m.Match(t.Context(), nil, []packages.Package{evil}, &vulnerabilities.Report{}); !errors.Is(err, broken) {
		t.Fatalf("a table that can't be read gives %v", err)
	}
	if got := brief(match(t, m, nil, evil, pkg("npm", "other", "1.0.0"))); got != "MAL-1 critical" || !slices.Equal(opened, []string{"npm", "npm"}) {
		t.Errorf("got %q from the tables %q", got, opened)
	}
}
