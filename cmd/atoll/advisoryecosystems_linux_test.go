package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/nodetest"
)

// servedExport is a folder like OSV's export, and a server for it that knows ETags.
type servedExport struct {
	t        *testing.T
	dir, url string
	// sent counts the archives that were not answered with 304.
	sent atomic.Int32
}

func serveExport(t *testing.T) *servedExport {
	e := &servedExport{t: t, dir: t.TempDir()}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		content, err := os.ReadFile(e.dir + r.URL.Path)
		etag := `"` + nodetest.Digest(content) + `"`
		w.Header().Set("ETag", etag)
		if err == nil && r.Header.Get("If-None-Match") != etag {
			e.sent.Add(1)
		}
		http.ServeFile(w, r, e.dir+r.URL.Path)
	}))
	t.Cleanup(server.Close)
	e.url = server.URL
	return e
}

// publish writes the archive of a table's ecosystem. One without records is cut short.
func (e *servedExport) publish(table string, count int, modified time.Time) {
	var records []string
	for i := range count {
		record := debianAdvisory(fmt.Sprint("CVE-2026-000", i), "other", "1.0.0", "high", modified)
		records = append(records, strings.Replace(record, "Debian:99", table, 1))
	}
	content, err := os.ReadFile(osvExport(e.t, records...) + "/Debian/all.zip")
	if count == 0 {
		content = content[:len(content)/2]
	}
	folder := e.dir + "/" + strings.TrimSuffix(table, ":99")
	if err := errors.Join(err, os.MkdirAll(folder, 0o700), os.WriteFile(folder+"/all.zip", content, 0o600)); err != nil {
		e.t.Fatal(err)
	}
}

func TestEachEcosystemIsLoadedByItself(t *testing.T) {
	cluster, _ := startReadingSite(t, 1)
	s := &advised{site: cluster}
	s.atoll("cluster settings set inventory true")
	e := serveExport(t)
	for _, source := range []string{e.dir, e.url} {
		s.atoll("security advisories unload")
		checkFailingEcosystem(s, e, "security advisories load "+source)
	}
	checkUnchangedArchives(s, e)
	checkStandstill(s, e)
}

func checkFailingEcosystem(s *advised, e *servedExport, load string) {
	now := time.Now()
	e.publish("Debian:99", 0, now)
	e.publish("npm", 1, now)
	s.refused(load, "Debian: ")
	s.atoll("security advisories status", "npm 1", "no advisories for Debian")
	e.publish("Debian:99", 5, now)
	s.atoll(load, "6 records", "!note")

	e.publish("Debian:99", 0, now)
	e.publish("npm", 2, now)
	s.refused(load+" --force", "all others are loaded")
	s.atoll("security advisories status", "Debian:99 5", "npm 2", "7 records")
	s.until("status", "no advisories for Debian")

	e.publish("Debian:99", 2, now)
	e.publish("npm", 3, now)
	s.refused(load, "2 records for Debian instead of 5")
	s.atoll("security advisories status", "Debian:99 5", "npm 3", "8 records", "much smaller")
	s.atoll(load+" --force", "5 records", "!note")
}

func checkUnchangedArchives(s *advised, e *servedExport) {
	load := func(source, says string, archives int32) {
		s.t.Helper()
		e.sent.Store(0)
		s.atoll("security advisories load "+source, says)
		if sent := e.sent.Load(); sent != archives {
			s.t.Errorf("%d archives were sent, want %d", sent, archives)
		}
	}
	load(e.url+" --json", s.status().Image, 0)
	e.publish("npm", 4, time.Now())
	load(e.url, "6 records", 1)
	load(e.url+" --force --json", s.status().Image, 2)
	load(e.url+"/npm/all.zip --force", "4 records", 1)
	load(e.url+"/npm/all.zip", "4 records", 0)
}

func checkStandstill(s *advised, e *servedExport) {
	e.publish("npm", 4, time.Now().AddDate(0, -9, 0))
	s.atoll("security advisories load --force "+e.url, "outdated for npm")
	s.until("status", "the advisories for npm are of")
	base := debianLayer("3.0.1-1", 3)
	s.pushLayers("plain", "one", base)
	s.pushLayers("web", "one", base, layerWith("app/node_modules/web/package.json", `{"name":"web","version":"1.0.0"}`))
	s.until("security find --package openssl", "2 images examined")
	s.atoll("image vulnerabilities web:one", "outdated for npm")
	s.atoll("image vulnerabilities plain:one", "!outdated")
	s.has("the tags of web", s.http(200, "GET", "/ui/repository?name=web", ""), "outdated")
	s.has("the tags of plain", s.http(200, "GET", "/ui/repository?name=plain", ""), "!outdated")
	s.has("the metrics", s.metrics(),
		"atoll_advisories_old 1", `ecosystem_old{ecosystem="npm"} 1`, `ecosystem_old{ecosystem="Debian"} 0`)
}
