package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/nodetest"
)

// debianAdvisory returns a record in OSV's format about a source package of Debian 99, whose end of life is far.
func debianAdvisory(cve, source, fixed, urgency string, modified time.Time) string {
	return fmt.Sprintf(`{"id":"DEBIAN-%s","modified":%q,"summary":"A <flaw> in %[3]s","affected":[{"package":{"ecosystem":"Debian:99","name":%[3]q},`+
		`"ranges":[{"type":"ECOSYSTEM","events":[{"introduced":"0"},{"fixed":%q}]}],"ecosystem_specific":{"urgency":%q}}]}`,
		cve, modified.Format(time.RFC3339), source, fixed, urgency)
}

// osvExport returns a folder with records, as OSV's export has them.
func osvExport(t *testing.T, records ...string) string {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for i, record := range records {
		w, _ := archive.Create(fmt.Sprint(i, ".json"))
		_, _ = io.WriteString(w, record)
	}
	_ = archive.Close()
	dir := t.TempDir()
	_ = os.Mkdir(dir+"/Debian", 0o700)
	filetest.Write(t, dir+"/Debian/all.zip", packed.Bytes())
	return dir
}

// advised is a site with the images team/app:old, which is in use, team/app:new and secret/app:old.
type advised struct {
	*site
	nodes   []*node.Node
	old     string
	records []string
	// date is that of the newest record.
	date time.Time
}

// export adds a newer record about openssl, and returns a folder with all so far.
func (s *advised) export(cve, fixed, urgency string) string {
	s.date = s.date.Add(time.Minute)
	s.records = append(s.records, debianAdvisory(cve, "openssl", fixed, urgency, s.date))
	return osvExport(s.t, s.records...)
}

func (s *advised) status() vulnerabilities.Status {
	return s.site.printed[vulnerabilities.Status]("security advisories status")
}

func (s *advised) until(line string, says string) {
	s.t.Helper()
	s.Eventually(nodetest.FormTimeout, "atoll "+line+" says "+says, func() error {
		if out, err := s.try(line); !strings.Contains(fmt.Sprint(out, err), says) {
			return fmt.Errorf("%s, %w", out, err)
		}
		return nil
	})
}

func TestVulnerabilities(t *testing.T) {
	cluster, nodes := startReadingSite(t, 3, enableLogins)
	s := &advised{site: cluster, nodes: nodes, date: time.Now().Add(-time.Hour).UTC()}
	s.atoll("cluster settings set inventory true")
	s.beRobot("ci", "--push **")
	base, app := debianLayer("3.0.1-1", 3), layerWith("app/package.json", `{"name":"web","version":"1.0.0"}`)
	s.old = s.pushLayers("team/app", "old", base, app)
	s.pushLayers("team/app", "new", base, debianLayer("3.0.11-1", 3))
	s.pushLayers("secret/app", "old", base)
	s.pushLayers("team/junk", "one", base, nodetest.Bytes(1, 2000))
	s.atoll("project add team")
	s.until("security find --package openssl", "3 images examined, 0 waiting, 1 not examined")
	nodes[0].Metadata().CountPull("", "team/app", "old", s.old)
	if err := nodes[0].Metadata().FlushPulls(t.Context()); err != nil {
		t.Fatal(err)
	}
	checkFirstFeed(s, base)
	checkFeedIsSpared(s)
	checkStatements(s)
	checkSchedule(s)
	checkClosedSite(s)
	checkAnnouncements(s)
}

func checkFirstFeed(s *advised, base []byte) {
	s.refused("image vulnerabilities team/app:old", "no advisories are loaded")
	s.refused("security find --vulnerability CVE-2026-0001", "it is unknown which images")
	s.export("CVE-2026-0001", "3.0.2-1", "high")
	s.export("CVE-2026-0002", "3.0.1-1", "low")
	day := "advisories of " + s.date.Add(time.Minute).Format(time.DateOnly)
	s.atoll("security advisories load "+s.export("CVE-2026-0003", "3.0.3-1", "low"), day, "3 records in 1 table")
	s.atoll("image vulnerabilities team/app:old", "CVE-2026-0001 high libssl3 3.0.1-1 3.0.2-1 "+nodetest.Digest(base)[7:19]+" /var/lib/dpkg/status", "!CVE-2026-0002", day,
		"2 vulnerabilities: 1 high, 1 low", "Not scanned: 1 package (web), since the feed has no advisories for npm")
	s.atoll("image vulnerabilities team/app:new", "No findings.", day)
	s.refused("image vulnerabilities team/junk:one", "may have vulnerabilities that are not listed: layer 2")
	s.atoll("security find --vulnerability debian-cve-2026-0001 --limit 1", "team/app:old", "!secret",
		"3 images have it", "3 images were compared", "1 image has layers")
	s.atoll("security find --vulnerability CVE-2026-0001", "secret/app:old", "team/junk:one",
		"3.0.2-1 /var/lib/dpkg/status", "!team/app:new")
	s.atoll("project show team", "1 high, 1 low (2 with a fix) in 2 images", day)

	reader := s.Members[len(s.Members)-1]
	reader.User = url.UserPassword("reader", s.atoll("robot add reader --pull team/app"))
	var first vulnerabilities.Search
	_, body, _ := s.Members[0].Do("GET", "/api/v1/find/vulnerability?id=CVE-2026-0001&limit=2", nil, nil)
	if err := json.Unmarshal(body, &first); err != nil || len(first.Items) != 2 {
		s.t.Fatalf("%s: %v", body, err)
	}
	_, body, _ = s.Members[0].Do("GET", "/api/v1/find/vulnerability?id=CVE-2026-0001&after="+url.QueryEscape(first.Next), nil, nil)
	s.has("the next page", string(body), "secret/app", "!team/")
	s.has("a reader's search", s.http(200, "GET", "/api/v1/find/vulnerability?id=CVE-2026-0001", ""), `"total":1`, `"compared":2`, `"not_examined":0`, "!secret")
	s.has("a reader's totals", s.http(200, "GET", "/api/v1/vulnerabilities/totals?project=secret", ""), `"affected":0`, `"compared":0`)
	s.has("the image's page", s.http(200, "GET", "/ui/vulnerabilities?repository=team/app&reference=old&filter=high", ""), "A &lt;flaw&gt;", "!CVE-2026-0003", day)
	s.has("the search's page", s.http(200, "GET", "/ui/find?vulnerability=CVE-2026-0003", ""), "team/app", "!secret/", day)
	s.has("a reader's ranking", s.http(200, "GET", "/api/v1/vulnerabilities/ranking?project=secret", ""), `"images":[]`, "!CVE")
	s.has("the search field", s.http(200, "GET", "/ui/?search=cve-2026-0003", ""), "team/app:old", "!secret/", "!Nothing found")
	s.has("the search field", s.http(200, "GET", "/ui/?search=openssl@3.0.11", ""), "team/app:new", "!app:old", "!Nothing found")
	s.has("the search field", s.http(200, "GET", "/ui/?search=CVE-2026-0002", ""), "Nothing found", "2 images were compared")
	reader.User = s.Members[0].User
	s.has("the page Security", s.http(200, "GET", "/ui/find", ""), "Worst images in use", "team/app:old", "CVE-2026-0003", "!secret/", day)
	s.has("unused images", s.http(200, "GET", "/api/v1/vulnerabilities/ranking?project=secret", ""), `"in_use":false`, "secret/app")
	s.has("the project's page", s.http(200, "GET", "/ui/project?name=team", ""), "Vulnerabilities", day)
}

func checkFeedIsSpared(s *advised) {
	active := s.status().Image
	s.refused("security advisories load "+osvExport(s.t, s.records[:2]...), "older than the active one")
	s.refused("security advisories load "+osvExport(s.t, s.records[2]), "much smaller")
	s.refused("security advisories load team/app:old", "no feed of advisories")
	s.refused("image delete "+active, "in use")
	s.refused("delete atoll/advisories", "in use")
	s.policy(`{rules: [], retention: [{repositories: [atoll/advisories], keep: {tags: [none]}}]}`)
	s.atoll("retention plan", "!latest")
	s.policy(`{rules: []}`)
	for digest := range strings.FieldsSeq(s.atoll("image list atoll/advisories --untagged")) {
		if strings.HasPrefix(digest, "sha256:") { // a feed that was refused
			s.atoll("image copy atoll/advisories@" + digest + " atoll/advisories:latest")
		}
	}
	if now := s.status().Image; now != active {
		s.t.Fatalf("a push has activated %s", now)
	}
	s.atoll("security advisories load atoll/advisories:latest --force", "!3 records")
	s.atoll("security advisories load "+active, "3 records")
	s.atoll("log", "advisories_changed")
}

func checkStatements(s *advised) {
	key, file := signtest.NewKey(), filepath.Join(s.t.TempDir(), "key")
	filetest.Write(s.t, file, key.PEM)
	say := func(by *signtest.Key, day int, status, product string) {
		document := fmt.Sprintf(`{"timestamp":"2026-01-%02dT00:00:00Z","statements":[{"vulnerability":{"name":"CVE-2026-0001"},"products":[%s],`+
			`"status":%q,"justification":"vulnerable_code_not_present"}]}`, day, product, status)
		registry := strings.Replace(s.Members[0].URL(), "://", "://"+s.Members[0].User.String()+"@", 1)
		by.Attest(s.old, "https://openvex.dev/ns/v0.2.0", json.RawMessage(document)).Push(s.t, http.DefaultClient, registry, "team/app")
	}
	const show, totals = "image vulnerabilities team/app:old", "project show team"
	this := `{"@id":"pkg:oci/other-name@` + strings.Replace(s.old, ":", "%3A", 1) + `"`
	s.atoll("image delete team/junk:one")
	s.atoll("security signer add security --key " + file)
	say(signtest.NewKey(), 9, "not_affected", this+"}")
	say(key, 8, "not_affected", `{"@id":"pkg:oci/app@`+nodetest.Digest(nil)+`"}`)
	say(key, 7, "not_affected", this+`,"subcomponents":[{"@id":"pkg:deb/debian/libssl3@9"}]}`)
	s.atoll(show, "!suppressed")
	s.atoll(totals, "1 high, 1 low")
	s.policy(`{rules: [], gates: [{repositories: [team/app], vulnerabilities: {severity: high}, mode: report}]}`)
	s.until("gate check team/app:old", "CVE-2026-0001")

	say(key, 3, "not_affected", this+`,"subcomponents":[{"@id":"pkg:deb/debian/libssl3@3.0.1-1?arch=amd64"}]}`)
	say(key, 2, "affected", this+"}")
	s.atoll(show, "suppressed: not affected, says security", "1 vulnerability: 1 low", "1 finding is suppressed")
	s.atoll("security find --vulnerability CVE-2026-0001", "suppressed: not affected")
	s.atoll(totals, "1 low", "!high")
	s.atoll("gate check team/app:old")
	s.policy(`{rules: []}`)
	say(key, 4, "under_investigation", this+"}")
	s.atoll(show, "under investigation, says security", "!suppressed")
	say(key, 5, "fixed", this+"}")
	s.atoll(totals, "!high")
	s.atoll("security signer remove security")
	s.atoll(totals, "1 high")
}

func checkSchedule(s *advised) {
	server := httptest.NewServer(http.FileServer(http.Dir(s.export("CVE-2026-0004", "3.0.0-1", "low"))))
	defer server.Close()
	s.refused("cluster settings set advisories.every 1s", "at least 1m")
	s.atoll("cluster settings set advisories.source " + server.URL + "/wrong")
	s.until("status", "the last refresh of the advisories has failed")
	s.atoll("security advisories status", "no archives", "3 records")
	s.atoll("cluster settings set advisories.source " + server.URL)
	s.until("security advisories status", "next at")
	s.atoll("security advisories status", "4 records", "by advisories", "!problem")
	s.atoll("cluster dump", "advisories.source: "+server.URL)
	s.refused("security advisories unload", "unset advisories.source")
	s.refused("security advisories load --ecosystems npm", "no such file")
	s.atoll("cluster settings unset advisories.source")
	s.atoll("cluster settings set advisories.max-age 1m")
	s.until("status", "older than advisories.max-age")
	s.atoll("image vulnerabilities team/app:new", "outdated advisories")
	s.atoll("cluster settings unset advisories.max-age")
}

// checkClosedSite carries the feed to other clusters, by a file and by a backup.
func checkClosedSite(s *advised) {
	dir, inner, restored, active := s.t.TempDir(), s.emptySite(enableLogins), s.emptySite(), s.status().Image
	s.atoll("image export atoll/advisories:latest --to " + dir + "/feed.tar")
	inner.atoll("image import " + dir + "/feed.tar --prefix outer/")
	inner.atoll("security advisories status", "none: load one")
	inner.atoll("cluster settings set advisories.source outer/atoll/advisories")
	(&advised{site: inner}).until("security advisories status", "next at")
	inner.atoll("delete outer/atoll/advisories --forever")
	inner.atoll("security advisories status", active, "Debian:99 4")
	inner.beRobot("ops", "--pull **")
	inner.policy(`{rules: [{repositories: ["**"], subjects: ["robot:ops"], rights: [operate]}]}`)
	inner.has("the page", inner.http(200, "GET", "/ui/advisories", ""), "Debian:99", "security tracker")
	inner.submit(200, "advisories", "do=schedule&source=")
	inner.submit(200, "advisories", "do=unload")
	inner.atoll("delete atoll/advisories")

	s.atoll("backup --blobs --to " + dir + "/backup")
	restored.atoll("cluster restore --from " + dir + "/backup")
	restored.atoll("security advisories status", active, "Debian:99 4")
}

func checkAnnouncements(s *advised) {
	var mu sync.Mutex
	sent := map[string]string{}
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		sent[r.URL.Path] += string(body)
	}))
	defer endpoint.Close()
	got := func(path string) string { mu.Lock(); defer mu.Unlock(); return sent[path] }
	s.await("all so far is announced", func() bool { return !s.status().Announcing })
	const events = "repository events --action vulnerabilities_found"
	s.atoll(events, "!CVE-2026-0004", "!secret")
	s.atoll("webhook add asked " + endpoint.URL + "/asked --repositories team/** --actions vulnerability")
	s.atoll("webhook add plain " + endpoint.URL + "/plain --repositories team/**")

	s.atoll("security advisories load " + s.export("CVE-2026-0005", "3.0.99-1", "medium"))
	leader := s.Leader()
	leader.Crash()
	leader.Start()
	for _, m := range slices.Backward(s.Members) {
		m.WaitReady()
	}
	s.until(events, "CVE-2026-0005")
	s.await("the feed is announced", func() bool { return !s.status().Announcing })
	if out := s.atoll(events, "1 new, up to medium: CVE-2026-0005", s.old[:19]); strings.Count(out, "CVE-2026-0005") != 1 {
		s.t.Errorf("one image is in use, and the events are: %s", out)
	}
	s.atoll("repository events", "!vulnerabilities_found")
	s.pushLayers("team/last", "one", debianLayer("3.0.1-1", 3))
	s.await("the webhooks are told", func() bool { return strings.Contains(got("/plain"), "team/last") && got("/asked") != "" })
	s.has("the webhook that has asked", got("/asked"), `"action":"vulnerability"`, `"ids":["CVE-2026-0005"]`, `"tags":["old"]`, "!team/last")
	s.has("the other webhook", got("/plain"), "!vulnerability")
}
