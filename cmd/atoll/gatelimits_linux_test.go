package main

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/proto"
)

func TestEnforcingNamesTheIndexOfAPinnedPlatform(t *testing.T) {
	s := startSite(t, 1)
	part := s.push("prod/app", "v1")
	s.http(201, "PUT", "/v2/prod/app/manifests/v1", index(part))
	s.http(200, "GET", "/v2/prod/app/manifests/"+part, "")
	_, err := s.try("policy set " + (&gatedSite{site: s}).file("rules: []\n"+signedGate("prod/**", "enforce")))
	s.has("enforcing", fmt.Sprint(err), "prod/app:v1, last pulled", "!Unavailable")
}

func TestGatesRefuseWhatTheyCannotExamine(t *testing.T) {
	s, _ := startReadingSite(t, 1)
	s.atoll("cluster settings set inventory true")
	s.loadMuslAdvisories("1.2.5-r1")
	pushed := s.pushAlpine("vulnerable", "3.20.0", "1.2.5-r0")
	_, manifest, err := s.Members[0].Do("GET", "/v2/prod/app/manifests/vulnerable", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.atoll("delete prod/app@" + pushed)
	manifest = append(manifest, '\n') // So the repository has its layers, and has never had it.
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(manifest))
	s.policy(`{rules: [], gates: [{repositories: ["prod/**"], vulnerabilities: {severity: high}, mode: enforce}]}`)

	// A client takes such a platform from the index or from elsewhere, and then asks only for its layers.
	for _, field := range []string{`"data":"` + base64.StdEncoding.EncodeToString(manifest) + `"`, `"urls":["https://example.invalid/m"]`} {
		s.http(201, "PUT", "/v2/prod/app/manifests/v1", strings.Replace(index(digest), `"size"`, field+`,"size"`, 1))
		s.has("pull", s.http(403, "GET", "/v2/prod/app/manifests/v1", ""), "push all its platforms")
	}

	s.pushLayers("prod/app", "damaged", layerWith("srv/app.war", "<html>This download has moved to another place.</html>"))
	(&advised{site: s}).until("gate check prod/app:damaged", "/srv/app.war could not be read")
	s.http(403, "GET", "/v2/prod/app/manifests/damaged", "")

	s.push("prod/app", "unreadable")
	(&advised{site: s}).until("gate check prod/app:unreadable", "no tar archive")
	s.has("pull", s.http(403, "GET", "/v2/prod/app/manifests/unreadable", ""), "ask for an exception")
}

// Each pull of an index that is not admitted reads its parts, to tell whether they are evidence.
func TestGatesReadLittleOfAnIndex(t *testing.T) {
	s := startSite(t, 1)
	s.policy("rules: []\n" + signedGate("prod/**", "enforce"))
	var parts []string
	for _, letter := range []string{"a", "b"} {
		manifest := s.encode(map[string]any{
			"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "padding": strings.Repeat(letter, 2<<20),
			"config": s.layer("prod/app", "application/vnd.oci.image.config.v1+json", "", []byte("{}")),
			"layers": []any{s.layer("prod/app", "text/spdx", "", []byte(letter))},
		})
		s.http(201, "PUT", "/v2/prod/app/manifests/"+letter, string(manifest))
		parts = append(parts, nodetest.Digest(manifest))
	}
	for i, status := range []int{200, 403} {
		s.http(201, "PUT", "/v2/prod/app/manifests/list", index(parts[:i+1]...))
		s.http(status, "GET", "/v2/prod/app/manifests/list", "")
	}
}

func TestRestoreWarnsOfLostGates(t *testing.T) {
	s, folder := startSite(t, 1), t.TempDir()
	s.policy("rules: []\n" + signedGate("prod/**", "enforce"))
	s.atoll("backup --blobs --to " + folder)
	next := s.another()
	next.policy("rules: []\n" + signedGate("prod/**", "report"))
	next.atoll("cluster restore --json --from "+folder, "has other gates than the backup's")
}

func TestStatusTellsOfAMissingFeed(t *testing.T) {
	s, nodes := startReadingSite(t, 1)
	// This is what a restore leaves that could not bring the feed's manifest back.
	feed := &proto.AdvisoryFeed{Digest: nodetest.Digest(nil), DateUnixMs: time.Now().UnixMilli()}
	if err := nodes[0].Metadata().ActivateFeed(t.Context(), &proto.ActivateFeed{Feed: feed, Restored: true}); err != nil {
		t.Fatal(err)
	}
	(&advised{site: s}).until("status", "the advisories can't be read")
}

func TestStatusTellsOfAFailingReader(t *testing.T) {
	s := startSite(t, 1)
	m := s.Members[0]
	m.Stop()
	m.Options = append(m.Options, node.WithLayerReader(t.TempDir()+"/missing"))
	m.Start()
	m.WaitReady()
	s.atoll("cluster settings set inventory true")
	s.pushAlpine("v1", "3.20.0", "1.2.5-r0")
	(&advised{site: s}).until("status", "start the reader")
}
