package advisories

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

// coverageCase is a package with its findings, and some words of its gap if it has one.
type coverageCase struct {
	system *packages.System
	packages.Package
	findings, gap string
}

func checkCoverage(t *testing.T, m *Matcher, cases []coverageCase) {
	t.Helper()
	for _, c := range cases {
		report := match(t, m, c.system, c.Package)
		gaps := report.NotCovered
		if brief(report) != c.findings || (len(gaps) == 0) != (c.gap == "") || !strings.Contains(fmt.Sprint(gaps), c.gap) {
			t.Errorf("%s %s on %+v: got %q and %v, want %q and %q", c.Name, c.Version, c.system, brief(report), gaps, c.findings, c.gap)
		}
		if len(gaps) > 0 && gaps[0].System {
			t.Errorf("%s: every gate refuses the gap %v", c.Name, gaps[0])
		}
	}
}

func TestWhatASourceLeavesOut(t *testing.T) {
	const before2 = "introduced=0 fixed=2"
	m := compile(t, record("T-1", "",
		affects("Alpine:v3.23", "curl", before2), affects("Alpine:v3.22", "moved", before2), affects("Bitnami", "php", before2),
		affects("Debian:13", "curl", before2), affects("Debian", "tar", before2),
		affects("Ubuntu:22.04:LTS", "openssl", before2), affects("Ubuntu:24.04:LTS", "openssl", before2),
		affects("Ubuntu:Pro:FIPS-updates:22.04:LTS", "openssl", "introduced=0 fixed=3+Fips1"),
		affects("Red Hat:enterprise_linux:9::baseos", "curl", before2), affects("Red Hat:enterprise_linux:9::appstream", "git", before2),
		affects("Packagist:https://packages.drupal.org/8", "drupal/kelp", before2), affects("Maven:https://maven.google.com", "a:b", before2),
		affects("openSUSE:Leap 16.0 NonFree", "unrar", before2),
	)).matcher(t)
	const found = "T-1 unknown 2"
	alpine, jammy := system("alpine", "3.23.2"), system("ubuntu", "22.04")
	rhel := func(more ...string) *packages.System {
		return system("rhel", "9.6", append(more, "rhel-9-for-x86_64-appstream-rpms__9")...)
	}
	checkCoverage(t, m, []coverageCase{
		{alpine, pkg("apk", "ffmpeg", "1"), "", "community"},
		{alpine, pkg("apk", "moved", "1"), "", "community"},
		{alpine, packages.Package{Type: "apk", Name: "libcurl", SourceName: "curl", Version: "2"}, "", ""},
		{alpine, packages.Package{Type: "apk", Name: "libgcc", SourceName: "gcc", Version: "2"}, "", ""},
		{alpine, pkg("apk", "alpine-keys", "1"), "", ""},
		{alpine, pkg("apk", ".python-rundeps", "20260101.120000"), "", ""},
		{nil, pkg("generic", "php", "2"), "", ""},
		{nil, pkg("generic", "redis", "2"), "", "Bitnami"},
		{system("debian", "13"), pkg("deb", "curl", "3-1~bpo13+1"), "", "backports"},
		{system("debian", "13"), pkg("deb", "curl", "1-1~bpo13+1"), found, "backports"},
		{system("debian", "13"), pkg("deb", "base-files", "1"), "", ""},
		{system("debian", "13"), pkg("deb", "tar", "1"), found, ""},
		{jammy, pkg("deb", "openssl", "2+Fips1"), "T-1 unknown 3+Fips1 (paid)", ""},
		{jammy, pkg("deb", "openssl", "3+Fips1"), "", ""},
		{jammy, pkg("deb", "openssl", "2"), "", ""},
		{system("ubuntu", "24.04"), pkg("deb", "openssl", "2+Fips1"), "", "FIPS"},
		{rhel(), pkg("rpm", "curl", "1"), found, ""},
		{rhel("codeready-builder-for-rhel-9-x86_64-rpms"), pkg("rpm", "setup", "1"), "", ""},
		{rhel("rhocp-4.18-for-rhel-9-x86_64-rpms"), pkg("rpm", "cri-o", "1"), "", "rhocp-4.18"},
		{rhel("rhocp-4.18-for-rhel-9-x86_64-rpms"), pkg("rpm", "git", "1"), found, ""},
		{nil, pkg("composer", "drupal/kelp", "1"), found, ""},
		{nil, pkg("maven", "a:b", "1"), found, ""},
		{system("opensuse-leap", "16.0"), pkg("rpm", "unrar", "1"), found, ""},
	})
	for owner, want := range map[string]string{"php83": found, "curl": ""} {
		php := packages.Package{Type: packages.Runtime, Name: "php", Version: "1", Owner: owner}
		if got := brief(match(t, m, alpine, php, pkg("apk", owner, "2"))); got != want {
			t.Errorf("PHP in the package %s has %q, want %q", owner, got, want)
		}
	}
}

func TestADroppedRecordIsAGapOfItsPackage(t *testing.T) {
	commits := func(name string) string {
		return strings.Replace(affects("npm", name, "introduced=0 fixed=abc"), "ECOSYSTEM", "GIT", 1)
	}
	m := compile(t,
		record("T-1", `"aliases":["CVE-2026-0001"]`, commits("commits"), commits("twice")),
		record("T-2", `"aliases":["CVE-2026-0001"]`, affects("npm", "twice", "introduced=0 fixed=1")),
		record("T-3", `"aliases":["`+strings.Repeat("a", maxLineBytes)+`"]`, affects("npm", "large", "introduced=0")),
		record("T-5", `"modified":"yesterday"`, affects("npm", "malformed", "introduced=0", `"versions":1`)),
		record("T-4", `"withdrawn":"2026-01-01T00:00:00Z"`, commits("withdrawn")),
	).matcher(t)
	checkCoverage(t, m, []coverageCase{
		{nil, pkg("npm", "commits", "1"), "", "T-1"},
		{nil, pkg("npm", "twice", "1"), "", ""},
		{nil, pkg("npm", "large", "1"), "", "T-3"},
		{nil, pkg("npm", "malformed", "1"), "", "T-5"},
		{nil, pkg("npm", "withdrawn", "1"), "", ""},
	})
}

func TestRecordsByArchitectureAndComponent(t *testing.T) {
	var records []string
	for i, r := range []struct{ name, architecture, end string }{
		{"both", "aarch64", "fixed=1-r1"}, {"both", "x86_64", "fixed=1-r8"}, {"one", "x86_64", "fixed=1-r8"},
		{"open", "x86_64", "fixed=1-r8"}, {"open", "x86_64", ""}, {"open", "aarch64", "fixed=0"},
	} {
		purl := `"purl":"pkg:apk/wolfi/` + r.name + "?arch=" + r.architecture + `","name"`
		affected := strings.Replace(affects("Wolfi", r.name, "introduced=0 "+r.end), `"name"`, purl, 1)
		records = append(records, record(fmt.Sprint("CGA-", i), `"upstream":["CVE-2026-0001"]`, affected))
	}
	built := func(name, architecture string) packages.Package {
		return packages.Package{Type: packages.APK, Name: name, Version: "1-r2", Architecture: architecture}
	}
	wolfi := system("wolfi", "20230201")
	checkCoverage(t, compile(t, records...).matcher(t), []coverageCase{
		{wolfi, built("both", "aarch64"), "", ""},
		{wolfi, built("both", "x86_64"), "CVE-2026-0001 unknown 1-r8", ""},
		{wolfi, built("both", "noarch"), "CVE-2026-0001 unknown 1-r8", ""},
		{wolfi, built("one", "aarch64"), "CVE-2026-0001 unknown 1-r8", ""},
		{wolfi, built("open", "x86_64"), "CVE-2026-0001 unknown", ""},
		{wolfi, built("open", "aarch64"), "", ""},
	})
}

func TestAPrivatePackageIsNoStrangersMalware(t *testing.T) {
	all := affects("npm", "billing", "introduced=0")
	m := compile(t, record("MAL-1", "", all), record("T-1", `"summary":"Malicious Package in billing"`, all), record("T-2", "", all)).matcher(t)
	checkCoverage(t, m, []coverageCase{
		{nil, packages.Package{Type: packages.NPM, Name: "billing", Version: "1", Private: true}, "T-2 unknown", ""},
		{nil, pkg("npm", "billing", "1"), "MAL-1 critical; T-1 unknown; T-2 unknown", ""},
	})
}
