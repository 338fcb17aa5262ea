package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/gates"
)

// pushAlpine pushes an image that has one version of musl.
func (s *site) pushAlpine(tag, release, musl string) string {
	s.t.Helper()
	digest, err := s.PushImage("prod/app", tag, [][]byte{alpineLayer(release, musl)}, s.Members...)
	if err != nil {
		s.t.Fatal(err)
	}
	return digest
}

func alpineLayer(release, musl string) []byte {
	return layerWith("etc/os-release", "ID=alpine\nVERSION_ID="+release+"\n", "lib/apk/db/installed", "P:musl\nV:"+musl+"\nA:x86_64\no:musl\n\n")
}

// loadMuslAdvisories activates a feed with a critical advisory for each version that fixes one: CVE-2025-1000, CVE-2025-1001 and so on.
func (s *site) loadMuslAdvisories(fixes ...string) {
	s.t.Helper()
	var archive bytes.Buffer
	records := zip.NewWriter(&archive)
	for i, fix := range fixes {
		w, err := records.Create(fmt.Sprint(i, ".json"))
		if err != nil {
			s.t.Fatal(err)
		}
		fmt.Fprintf(w, `{"id":"CVE-2025-100%d","modified":"2025-01-1%[1]dT00:00:00Z","severity":[{"type":"CVSS_V3","score":"CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"}],
			"affected":[{"package":{"ecosystem":"Alpine:v3.20","name":"musl"},"ranges":[{"type":"ECOSYSTEM","events":[{"introduced":"0"},{"fixed":%q}]}]}]}`, i, fix)
	}
	folder := filepath.Join(s.t.TempDir(), "Alpine")
	if err := errors.Join(records.Close(), os.Mkdir(folder, 0o700), os.WriteFile(filepath.Join(folder, "all.zip"), archive.Bytes(), 0o600)); err != nil {
		s.t.Fatal(err)
	}
	s.atoll("security advisories load " + filepath.Dir(folder))
}

func TestGatesOnVulnerabilities(t *testing.T) {
	s, _ := startReadingSite(t, 1)
	gets := func(status int, reference string, says ...string) {
		t.Helper()
		s.await("the layers of "+reference+" are read", func() bool {
			_, body, err := s.Members[0].Do("GET", "/api/v1/image/gates?repository=prod/app&reference="+reference, nil, nil)
			return err == nil && !bytes.Contains(body, []byte(gates.StateWaiting))
		})
		s.has(reference, s.http(status, "GET", "/v2/prod/app/manifests/"+reference, ""), says...)
	}
	s.atoll("cluster settings set inventory true")
	s.policy(`{rules: [], gates: [{repositories: ["prod/**"], vulnerabilities: {severity: high, fixed: true}, mode: enforce}]}`)
	fixed := s.pushAlpine("fixed", "3.20.0", "1.2.5-r1")
	vulnerable := s.pushAlpine("vulnerable", "3.20.0", "1.2.5-r0")
	s.pushAlpine("uncovered", "3.9.0", "1.1.20-r0")
	s.push("prod/app", "unreadable")
	gets(403, "fixed", "advisories")
	s.atoll("status", "gate 1 of the policy can admit no new image")

	s.loadMuslAdvisories("1.2.5-r1")
	s.awaitOutput("repository events", "manifest_admitted")
	gets(200, "fixed")
	gets(403, "vulnerable", "CVE-2025-1000 (critical) in musl, fixed in 1.2.5-r1")
	gets(403, "uncovered", "exception")
	gets(403, "unreadable")
	s.http(201, "PUT", "/v2/prod/app/manifests/both", index(fixed, vulnerable))
	gets(403, "both", "CVE-2025-1000")

	exception := s.printed[gates.Ruling]("gate except prod/** --vulnerability CVE-2025-1000 --ttl 1h --reason unreachable")
	gets(200, "vulnerable")
	gets(403, "uncovered")
	s.atoll("gate revoke " + exception.ID)
	gets(403, "vulnerable")

	// An admitted index does not vouch for a platform that it lacked.
	late := s.pushLayers("staging/app", "late", alpineLayer("3.20.2", "1.2.5-r0"))
	s.http(201, "PUT", "/v2/prod/app/manifests/sparse", index(late, fixed))
	gets(200, "sparse")
	s.pushAlpine("late", "3.20.2", "1.2.5-r0")
	gets(403, late)

	s.loadMuslAdvisories("1.2.5-r1", "1.2.5-r2")
	gets(200, "fixed")
	s.pushAlpine("rebuilt", "3.20.1", "1.2.5-r1")
	gets(403, "rebuilt", "CVE-2025-1001")
}
