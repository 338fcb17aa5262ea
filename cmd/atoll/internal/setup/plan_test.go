package setup

import (
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/health/debug"
)

func TestANewNodeInheritsOnlyWhatIsShared(t *testing.T) {
	member := plan{
		"name": "n1", "bootstrap": "true", "registry.url": "https://n1", "cluster.listen": `"192.0.2.1:5100"`, "registry.headers": debug.Hidden,
		"registry.listen": `"192.0.2.1:443"`, "registry.tls.issue": "[r]",
	}
	for _, c := range []struct{ given, want plan }{
		{plan{}, plan{"registry.listen": `":443"`, "registry.tls.issue": "[r]"}},
		{plan{"registry.listen": `":1"`, "registry.tls.cert": "/c"}, plan{"registry.listen": `":1"`, "registry.tls.cert": "/c"}},
		{plan{"witness": "true"}, plan{"witness": "true"}},
	} {
		if c.given.inherit(member); !maps.Equal(c.given, c.want) {
			t.Errorf("got\n%swant\n%s", c.given, c.want)
		}
	}
}

func TestCandidateNames(t *testing.T) {
	for _, c := range []struct{ hostname, registry, member, want string }{
		{"N2", "registry.example.net", "", "n2.example.net"},
		{"n2.c.test", "registry.b.test", "n1.a.test", "n2.a.test n2.b.test n2.c.test"},
		{"n2", "192.0.2.11", "n1", ""},
		{"registry", "registry.example.net", "", "n2.example.net"},
	} {
		if got := candidateNames(c.hostname, "n2", c.registry, c.member); !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestAWrongClockStopsTheSetUp(t *testing.T) {
	for skew, fails := range map[time.Duration]bool{0: false, 10 * time.Second: false, time.Hour: true, -time.Hour: true} {
		m := machine{out: io.Discard, dryRun: true}
		m.checkSkew(time.Now().Add(skew))
		if err := m.writePlan(); (err != nil) != fails {
			t.Errorf("%s: %v", skew, err)
		}
	}
}
