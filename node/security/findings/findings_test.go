package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/node/security/inventory"
	"github.com/atollregistry/atoll/node/security/signers"
	"github.com/atollregistry/atoll/proto"
)

const imageDigest = "sha256:abc"

func attested(fields string) []byte {
	return []byte(`{"predicate":{"timestamp":"2026-01-01T00:00:00Z","statements":[{"vulnerability":"CVE-1",` + fields + `}]}}`)
}

var coverCases = map[string]bool{
	``:                                       true,
	`,"products":["pkg:oci/app@sha256:abc"]`: true,
	`,"products":["pkg:oci/app@sha256:abcd"]`:                                                        false,
	`,"products":[{"@id":"pkg:oci/app"}]`:                                                            false,
	`,"products":[{"identifiers":{"purl":"pkg:oci/x@sha256%3Aabc?tag=1"}}]`:                          true,
	`,"products":[{"hashes":{"sha-256":"abc"},"subcomponents":["pkg:golang/example.com/m@v1.2.0"]}]`: true,
	`,"products":[{"hashes":{"sha-256":"abc"},"subcomponents":["pkg:golang/example.com/m@v1.3.0"]}]`: false,
	`,"subcomponents":["pkg:golang/example.com/other"]`:                                              false,
}

func TestWhatAStatementCovers(t *testing.T) {
	for fields, want := range coverCases {
		statements, err := parseVEX(attested(`"status":"fixed"` + fields))
		if err != nil {
			t.Fatal(err)
		}
		if got := statements[0].covers(&vulnerabilities.Finding{Package: "example.com/m", Version: "1.2.0"}, imageDigest); got != want {
			t.Errorf("%s: got %t", fields, got)
		}
	}
	for _, fields := range []string{`"status":"not_affected"`, `"status":"fine"`, `"status":"fixed","timestamp":"soon"`} {
		if _, err := parseVEX(attested(fields)); err == nil {
			t.Errorf("%s is taken", fields)
		}
	}
}

func FuzzOpenVEX(f *testing.F) {
	for fields := range coverCases {
		f.Add(attested(`"status":"fixed"` + fields))
	}
	f.Add(attested(`"status":"fixed","products":[` + strings.Repeat(`{},`, 10_000) + `{}]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		alloctest.Limit(t, 1000*len(text))
		statements, _ := parseVEX(text)
		for _, s := range statements {
			if s.covers(&vulnerabilities.Finding{Package: "a"}, imageDigest); s.shown("").Time.IsZero() {
				t.Errorf("%+v has no time", s)
			}
		}
	})
}

func TestNewFindings(t *testing.T) {
	finding := func(ids, in, table string) vulnerabilities.Finding {
		all := strings.Fields(ids)
		return vulnerabilities.Finding{ID: all[0], Aliases: all[1:], Package: in, Ecosystem: table}
	}
	was := []vulnerabilities.Finding{finding("CVE-1 DSA-1", "a", "old"), finding("GHSA-2", "a", "old")}
	is := []vulnerabilities.Finding{
		finding("CVE-1", "a", "old"), finding("CVE-2 GHSA-2", "a", "old"), finding("CVE-3 DSA-1", "a", "old"), finding("CVE-1", "b", "old"), finding("CVE-4", "c", "new"),
	}
	var got []string
	for _, f := range newFindings(was, is, func(table string) bool { return table == "old" }) {
		got = append(got, fmt.Sprint(f.ID, " in ", f.Package))
	}
	if want := []string{"CVE-3 in a", "CVE-1 in b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWhichImagesAreWatched(t *testing.T) {
	now := time.Now()
	for want, images := range map[bool][]inventory.Image{
		true:  {{State: packages.Examined, Pulled: now.Add(-30 * 24 * time.Hour)}, {State: packages.NotExamined, Pulled: now}},
		false: {{State: packages.Examined, Pulled: now.Add(-30*24*time.Hour - 1)}, {State: packages.Examined}, {State: packages.Waiting, Pulled: now}},
	} {
		for _, image := range images {
			if isWatched(image, now) != want {
				t.Errorf("%+v: want %t", image, want)
			}
		}
	}
}

func TestNextRefresh(t *testing.T) {
	settings := &proto.Settings{AdvisoriesSource: "feed:latest"}
	for failures, want := range map[uint32]time.Duration{0: 12 * time.Hour, 1: 5 * time.Minute, 2: 10 * time.Minute, 99: 4 * time.Hour} {
		if got := nextRefresh(settings, &proto.AdvisoryRefresh{Source: "feed:latest", Failures: failures}).Sub(time.UnixMilli(0)); got != want {
			t.Errorf("after %d failures the pause is %s, want %s", failures, got, want)
		}
	}
}

// Commands can't import the metadata, so they have a name of their own for it.
func TestFeedsArePushedWhereTheStateSparesThem(t *testing.T) {
	if advisories.Repository != metadata.FeedRepository {
		t.Errorf("%s is not %s", advisories.Repository, metadata.FeedRepository)
	}
}

func TestNestedSubcomponentsAreNotParsed(t *testing.T) {
	const depth = 1000
	text := attested(`"status":"fixed","products":[` + strings.Repeat(`{"subcomponents":[`, depth) + strings.Repeat(`]}`, depth) + `]`)
	var err error
	// Each level would go over the whole text below it once more.
	if allocations := testing.AllocsPerRun(1, func() { _, err = parseVEX(text) }); err != nil || allocations > depth {
		t.Errorf("%.0f allocations: %v", allocations, err)
	}
}

func TestADocumentHasBoundedValues(t *testing.T) {
	if _, err := parseVEX(attested(`"status":"fixed","products":[` + strings.Repeat(`"",`, 250_000) + `""]`)); err == nil {
		t.Error("it is taken")
	}
}

func TestAnIgnoredStatementSaysWhy(t *testing.T) {
	for fields, want := range map[string]string{
		`"products":["pkg:oci/app"]`:      "must name the image's digest",
		`"subcomponents":["pkg:npm/a@2"]`: "for a 1: none of its subcomponents",
	} {
		statements, err := parseVEX(attested(`"status":"fixed",` + fields))
		if err != nil {
			t.Fatal(err)
		}
		result := newResult(&packages.Contents{Digest: imageDigest})
		result.Findings = []vulnerabilities.Finding{{ID: "CVE-1", Package: "a", Version: "1"}}
		result.suppress(map[string][]said{"CVE-1": {{&statements[0], signers.Attestation{Subject: imageDigest}}}})
		if result.explainMissed(); len(result.Notes) != 1 || !strings.Contains(result.Notes[0], want) {
			t.Errorf("%s: got %q", fields, result.Notes)
		}
	}
}
