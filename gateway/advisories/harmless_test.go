package advisories

import (
	"testing"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

func TestFindingsThatNoUpdateEnds(t *testing.T) {
	lastKnown := func(name, events, end string) string {
		return affects("npm", name, events, `"database_specific":{"last_known_affected_version_range":"`+end+`"}`)
	}
	m := compile(t,
		record("T-1", "", lastKnown("below", "introduced=0", "< 2.0.0"), lastKnown("up-to", "introduced=0", "<= 2.0.0"),
			lastKnown("fixed", "introduced=0 fixed=3.0.0", "<= 2.0.0"), lastKnown("vague", "introduced=0", "< soon")),
		record("MAL-1", "", affects("npm", "evil", "introduced=0")),
		record("ALBA-1", "", affects("AlmaLinux:9", "tzdata", "introduced=0 fixed=2-1")),
		record("ALBA-2", `"related":["CVE-2026-0001"]`,
			affects("AlmaLinux:9", "curl", "introduced=0 fixed=2-1"), affects("AlmaLinux:9", "kernel-headers", "introduced=0 fixed=2-1")),
	).matcher(t)
	evilIn := func(folder string) packages.Package {
		return packages.Package{Type: packages.NPM, Name: "evil", Version: "1.0.0", Path: folder + "/package.json"}
	}
	for _, c := range []struct {
		packages.Package
		want string
		gaps int
	}{
		{pkg("npm", "below", "1.9.0"), "T-1 unknown", 0},
		{pkg("npm", "below", "2.0.0"), "", 0},
		{pkg("npm", "up-to", "2.0.0"), "T-1 unknown", 0},
		{pkg("npm", "up-to", "2.0.1"), "", 0},
		{pkg("npm", "fixed", "2.0.1"), "T-1 unknown 3.0.0", 0},
		{pkg("npm", "vague", "9.0.0"), "T-1 unknown", 0},
		{pkg("rpm", "tzdata", "1-1"), "", 0},
		{pkg("rpm", "curl", "1-1"), "CVE-2026-0001 unknown 2-1", 0},
		{packages.Package{Type: "rpm", Name: "curl", Version: "1-1.remi", ThirdParty: true}, "", 1},
		{pkg("rpm", "kernel-headers", "1-1"), "", 1},
		{evilIn("/app/node_modules/@a/b/test/sample"), "", 1},
		{evilIn("/app/node_modules/b/test/sample/node_modules/evil"), "", 1},
		{evilIn("/test/node_modules/evil"), "MAL-1 critical", 0},
		{evilIn("/app/node_modules/@a/test/node_modules/tests/node_modules/evil"), "MAL-1 critical", 0},
		{evilIn("/app/node_modules/b/dist/compiled/evil"), "MAL-1 critical", 0},
	} {
		report := match(t, m, system("almalinux", "9.4"), c.Package)
		if got := brief(report); got != c.want || len(report.NotCovered) != c.gaps {
			t.Errorf("%+v: got %q with the gaps %v, want %q with %d", c.Package, got, report.NotCovered, c.want, c.gaps)
		}
	}
}
