package advisories

import (
	"strings"
	"testing"
	"time"
)

func TestAReleasePastItsEndIsAGap(t *testing.T) {
	for _, c := range []struct {
		table, version string
		ended          bool
	}{
		{"Debian:11", "11", true},
		{"Debian:12", "12", false},
		{"Ubuntu:20.04:LTS", "20.04", true},
		{"Ubuntu:22.04:LTS", "22.04", false},
		{"Ubuntu:25.10", "25.10", true},
		{"Alpine:v3.20", "3.20.3", true},
		{"Alpine:v3.21", "3.21.0", false},
		{"Red Hat:enterprise_linux:7::server", "7.9", true},
		{"AlmaLinux:8", "8.10", false},
	} {
		in := ecosystemOfTable(c.table)
		m := compile(t, record("T-1", `"modified":"2026-09-01T00:00:00Z"`, affects(c.table, "zlib", "introduced=0"))).matcher(t)
		report := match(t, m, system(in.system, c.version, "rhel-7-server-rpms"), pkg(in.kind, "zlib", "1"))
		if len(report.Findings) != 1 || (len(report.NotCovered) > 0) != c.ended {
			t.Errorf("%s: got %+v", c.table, report)
		}
		for _, gap := range report.NotCovered {
			if gap.System || !strings.Contains(gap.Reason, "end of life") {
				t.Errorf("%s: got %+v, want a gap that gates don't refuse", c.table, gap)
			}
		}
	}
}

func TestTheFirstMonthWithoutSupport(t *testing.T) {
	for _, c := range []struct{ table, id, version, month string }{
		{"Debian:11", "debian", "11", "2026-09"},
		{"Debian:12", "debian", "12", "2028-07"},
		{"Debian:13", "debian", "13", "2030-07"},
		{"Alpine:v3.20", "alpine", "3.20.3", "2026-04"},
		{"openSUSE:Leap 16.0", "opensuse-leap", "16.0", "2027-11"},
		{"Azure Linux:2", "mariner", "2.0", "2025-08"},
		{"Mageia:9", "mageia", "9", "2026-10"},
	} {
		first, err := time.Parse("2006-01", c.month)
		must(t, err)
		ended := func(date time.Time) bool {
			return (&Feed{Date: date}).endOfLife(ecosystemOfTable(c.table), system(c.id, c.version)) != ""
		}
		if !ended(first) || ended(first.AddDate(0, 0, -1)) {
			t.Errorf("the support of %s does not end right before %s", c.table, c.month)
		}
	}
}
