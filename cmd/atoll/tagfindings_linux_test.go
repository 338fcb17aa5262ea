package main

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/nodetest"
)

func TestListsOfTagsShowFindings(t *testing.T) {
	cluster, nodes := startReadingSite(t, 1)
	s := &advised{site: cluster, nodes: nodes, date: time.Now().Add(-time.Hour).UTC()}
	s.atoll("cluster settings set inventory true")
	flawed, fixed := debianLayer("3.0.1-1", 3), debianLayer("3.0.11-1", 3)
	app := layerWith("app/package.json", `{"name":"web","version":"1.0.0"}`)
	old := s.pushLayers("team/app", "old", flawed, app)
	clean := s.pushLayers("team/app", "clean", fixed)
	s.pushLayers("team/app", "own", fixed, flawed)
	s.pushLayers("team/app", "uncovered", fixed, app)
	s.pushLayers("team/app", "junk", fixed, nodetest.Bytes(1, 2000))
	s.pushLayers("team/app", "bare", layerWith("readme", "text"))
	for _, list := range [][2]string{{"both", index(clean, old)}, {"nested", index(clean, nodetest.Digest([]byte(index(clean, old))))}} {
		s.http(201, "PUT", "/v2/team/app/manifests/"+list[0], list[1], "Content-Type", "application/vnd.oci.image.index.v1+json")
	}
	const list = "tag list team/app --vulnerabilities"
	s.atoll(list, "not compared", "!no findings")

	s.export("CVE-2026-0001", "3.0.10-1", "high")
	s.atoll("security advisories load " + s.export("CVE-2026-0002", "3.0.9-1", "low"))
	for tag, want := range map[string]string{
		"old": "1 high, 1 low, parts not scanned", "both": "1 high, 1 low, parts not scanned", "own": "1 high, 1 low", "clean": "no findings",
		"uncovered": "parts not scanned", "bare": "parts not scanned", "junk": "not examined", "nested": "not examined",
	} {
		s.until(list+" --prefix "+tag, want)
		page := s.http(200, "GET", "/ui/repository?name=team/app&contains="+tag, "")
		if tag == "clean" {
			s.has(tag, page, "no findings")
		} else {
			s.has(tag, page, `class="severities"`, "!no findings")
		}
	}
	s.atoll("tag list team/app", "!VULNERABILITIES", "!high")
	s.atoll(list+" --json", `"high": 1`)

	s.atoll("image vulnerabilities team/app:old", "From the base image (taken to be layer 1): 1 high, 1 low",
		"Updating openssl from 3.0.1-1 to 3.0.10-1 in the base image fixes 1 high, 1 low")
	s.atoll("image vulnerabilities team/app:own", "none of these findings", "to 3.0.10-1 fixes")
	s.has("the page", s.http(200, "GET", "/ui/vulnerabilities?repository=team/app&reference=old&own=on", ""), "What to update", "No finding matches")
	s.has("the page", s.http(200, "GET", "/ui/vulnerabilities?repository=team/app&reference=old", ""), "base image fixes", "Not scanned")
}
