package advisories

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

func TestJarsThatDoNotSayTheirGroup(t *testing.T) {
	var records []string
	for _, name := range []string{"org.springframework:spring-beans", "com.h2database:h2", "org.jenkins-ci.plugins:junit", "org.example:core"} {
		records = append(records, record("T-"+withoutGroup(name), "", affects("Maven", name, "introduced=0 fixed=5.0")))
	}
	m := compile(t, records...).matcher(t)
	for _, c := range []struct{ name, source, want string }{
		{"spring-beans:spring-beans", "spring-beans", "T-spring-beans org.springframework:spring-beans"},
		{"spring-beans:spring-beans", "", ""},
		{"org.springframework:spring-beans", "", "T-spring-beans"},
		{"h2:h2", "h2", "T-h2 com.h2database:h2"},
		{"junit:junit", "junit", ""},
		{"core:core", "core", ""},
		{"org.example:core", "core", "T-core"},
	} {
		var got string
		for _, f := range match(t, m, nil, packages.Package{Type: packages.Maven, Name: c.name, SourceName: c.source, Version: "4.0"}).Findings {
			got += strings.TrimSpace(f.ID + " " + f.Source)
		}
		if got != c.want {
			t.Errorf("%s with the source %q: got %q, want %q", c.name, c.source, got, c.want)
		}
	}
}
