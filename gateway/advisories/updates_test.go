package advisories

import (
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

func TestUpdatesThatEndTheMostComeFirst(t *testing.T) {
	got := Updates([]vulnerabilities.Finding{
		{ID: "A", Severity: "critical", Ecosystem: "npm", Package: "qs", Version: "6.1.0", Fix: "6.2.0"},
		{ID: "A", Severity: "critical", Ecosystem: "npm", Package: "qs", Version: "5.1.0", Fix: "5.2.0"},
		{ID: "B", Severity: "high", Ecosystem: "Debian:12", Package: "libkelp", Source: "kelp", Version: "1:1.1", Fix: "1.9", InBase: true},
		{ID: "B", Severity: "high", Ecosystem: "Debian:12", Package: "kelp", Version: "1.1", Fix: "1.9", InBase: true},
		{ID: "C", Severity: "low", Ecosystem: "Debian:12", Package: "kelp", Version: "1.1", Fix: "1.10", InBase: true},
		{ID: "D", Severity: "low", Ecosystem: "Debian:12", Package: "kelp", Version: "1.1", Fix: "1.2", InBase: true},
		{ID: "E", Severity: "low", Ecosystem: "Debian:12", Package: "kelp", Version: "1.1", InBase: true},
	})
	const want = `["kelp from 1.1 to 1.10 in the base image fixes 1 high, 2 low" ` +
		`"qs from 6.1.0 to 6.2.0 fixes 1 critical" "qs from 5.1.0 to 5.2.0 fixes 1 critical"]`
	if fmt.Sprintf("%q", got) != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func TestAFixInAnotherSeriesIsAnUpdateOfItsOwn(t *testing.T) {
	got := Updates([]vulnerabilities.Finding{
		{ID: "A", Ecosystem: "Bitnami", Package: "node", Version: "22.1.0", Fix: "22.1.1"},
		{ID: "B", Ecosystem: "Bitnami", Package: "node", Version: "22.1.0", Fix: "22.3.0"},
		{ID: "C", Ecosystem: "Bitnami", Package: "python", Version: "3.12.12", Fix: "3.12.13"},
		{ID: "D", Ecosystem: "Bitnami", Package: "python", Version: "3.12.12", Fix: "3.15.0"},
	})
	if len(got) != 3 || got[0].Fix != "22.3.0" || got[1].Fix != "3.12.13" || got[2].Fix != "3.15.0" {
		t.Errorf("got %q", got)
	}
}
