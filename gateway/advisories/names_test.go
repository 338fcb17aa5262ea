package advisories

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

func TestPackagesThatRecordsNameOtherwise(t *testing.T) {
	m := compile(t, record("T-1", "",
		affects("Maven", "org.example:kelp_2.13", "introduced=0 fixed=2"),
		affects("Bitnami", "java", "introduced=1.9.0 fixed=8.0.361 introduced=12.0.0 fixed=17.0.4"),
		affects("Ubuntu:24.04:LTS", "glibc", "introduced=0 fixed=2", `"ecosystem_specific":{"binaries":[{"binary_name":"libc6"}]}`),
		affects("Ubuntu:22.04:LTS", "glibc", "introduced=0 fixed=2"),
	)).matcher(t)
	jar := func(name string) packages.Package {
		return packages.Package{Type: packages.Maven, Name: "guess:" + name, SourceName: name, Version: "1"}
	}
	chiseled := packages.Package{Type: packages.Deb, Name: "libc6", Version: "1", Path: chiselManifest}
	for p, want := range map[packages.Package]int{
		jar("org.example.kelp_2.13"): 1, jar("org.example_kelp_2.13"): 1, jar("org.example-kelp_2.13"): 1, jar("org.other.kelp_2.13"): 0,
		pkg("generic", "java", "1.8.0_352"): 1, pkg("generic", "java", "1.8.0_362"): 0, pkg("generic", "java", "17.0.4.1"): 0,
		chiseled: 1,
		{Type: "generic", Name: "java", Version: "17", Owner: "jdk", ThirdParty: true}: 1,
	} {
		if report := match(t, m, system("ubuntu", "24.04"), p); len(report.Findings) != want || len(report.NotCovered) > 0 {
			t.Errorf("%+v: got %+v", p, report)
		}
	}
	if gaps := match(t, m, system("ubuntu", "22.04"), chiseled).NotCovered; len(gaps) != 1 || !gaps[0].System {
		t.Errorf("a table without binary packages covers a chiseled image: %v", gaps)
	}
}

func TestFixesOfOtherStreams(t *testing.T) {
	for _, c := range []struct {
		installed, fixed, summary string
		want                      int
	}{
		{"10.8", "10.9", "Important: nodejs:22 security update", 0},
		{"10.8", "10.9", "Important: nodejs:20 security update", 1},
		{"10.8", "10.9", "nodejs:18, nodejs:20 and more", 1},
		{"10.8", "10.9", "security update", 1},
		{"20.1", "22.1", "security update", 0},
	} {
		m := compile(t, record("ALSA-1", `"summary":"`+c.summary+`"`, affects("AlmaLinux:9", "a", "introduced=0 fixed="+c.fixed+"-1.module_el9"))).matcher(t)
		p := packages.Package{Type: packages.RPM, Name: "a", Version: c.installed + "-1.module_el9", Module: "nodejs:20"}
		if report := match(t, m, system("almalinux", "9.6"), p); len(report.Findings) != c.want {
			t.Errorf("%+v: got %q", c, brief(report))
		}
	}
}

func TestAFeedSaysWhatItLacks(t *testing.T) {
	m := compile(t, "{",
		record("T-1", "", affects("npm", "a", "introduced=0"), affects("Hex", "a", "introduced=0")),
		record("T-2", `"modified":"2020-02-02T00:00:00Z"`, affects("PyPI", "a", "introduced=0")),
		record("T-3", "", affects("Hex", "a", "introduced=0")),
		record("T-4", "", affects("npm", "a", "")),
	).matcher(t)
	const want = `[1 record (T-3), since atoll does not know the ecosystem "Hex" 1 record (0.json), since they are malformed or too large ` +
		`1 record (T-4), since they name no version that can be compared]`
	if got := fmt.Sprint(m.Dropped); got != want {
		t.Errorf("got %s", got)
	}
	report := match(t, m, nil, pkg("npm", "b", "1"), pkg("pypi", "b", "1"))
	report.Feed = &vulnerabilities.Feed{Date: m.Date}
	if got := report.Summary(); !strings.HasSuffix(got, "of 2026-01-01. The advisories for PyPI are of 2020-02-02.") {
		t.Errorf("got %s", got)
	}
}

func TestAzureLinuxWithAndWithoutItsTag(t *testing.T) {
	m := compile(t, record("T-1", "", affects("Azure Linux:2", "a", "introduced=0 last_affected=1-1")),
		record("T-2", "", affects("Azure Linux:2", "a", "introduced=0 fixed=1-1.cm2"))).matcher(t)
	if got := brief(match(t, m, system("mariner", "2.0"), pkg("rpm", "a", "1-1.cm2"))); got != "T-1 unknown" {
		t.Errorf("got %q", got)
	}
}
