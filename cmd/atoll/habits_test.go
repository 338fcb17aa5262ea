package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// behind returns the URL of a proxy before a site. answer may answer a request itself, and reports whether it has.
func (s *site) behind(answer func(http.ResponseWriter, *http.Request) bool) string {
	target, err := url.Parse(s.Members[0].URL())
	if err != nil {
		s.t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if !answer(w, q) {
			proxy.ServeHTTP(w, q)
		}
	}))
	s.t.Cleanup(server.Close)
	return server.URL
}

func TestMirrorToALimitOfBodies(t *testing.T) {
	s := startSite(t, 1)
	far := s.emptySite()
	var refused atomic.Int64
	address := far.behind(func(w http.ResponseWriter, q *http.Request) bool {
		if q.ContentLength <= 1<<20 {
			return false
		}
		refused.Add(1)
		_, _ = io.Copy(io.Discard, q.Body)
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		return true
	})
	digest, err := s.PushImage("app", "v1", [][]byte{nodetest.Bytes(1, 5<<20+1), nodetest.Bytes(2, 2<<20)}, s.Members...)
	if err != nil {
		t.Fatal(err)
	}
	s.atoll("mirror add out --repositories app --to " + address)
	s.atoll("mirror run out")
	if far.serves("app", "v1", digest); refused.Load() == 0 {
		t.Error("no request was too large")
	}
	far.atoll("cluster verify", "read 3 blobs")
	s.atoll("mirror remove out")
}

func TestAnUpstreamsPasswordEnds(t *testing.T) {
	s := startSite(t, 1)
	far, password := s.emptySite(), filepath.Join(t.TempDir(), "password")
	far.build("app", "v1", "{}", "")
	var ended atomic.Bool
	address := far.behind(func(w http.ResponseWriter, q *http.Request) bool {
		_, _, given := q.BasicAuth()
		if q.Header.Del("Authorization"); given && !ended.Load() && q.URL.Path != "/v2/typo/manifests/v1" {
			return false
		}
		w.Header().Set("Www-Authenticate", "Basic")
		w.WriteHeader(http.StatusUnauthorized)
		return true
	})
	filetest.Write(t, password, "s3cret")
	s.atoll("upstream add far --ttl 0 --repositories ** --user ann --password-file " + password + " " + address)
	s.http(http.StatusOK, http.MethodGet, "/v2/far/app/manifests/v1", "")
	s.http(http.StatusNotFound, http.MethodGet, "/v2/far/typo/manifests/v1", "")
	s.atoll("status", "!upstream far")
	ended.Store(true)
	s.await("the status names the upstream", func() bool {
		s.http(http.StatusOK, http.MethodGet, "/v2/far/app/manifests/v1", "")
		return strings.Contains(s.atoll("status"), "upstream far fails")
	})
	s.atoll("status", "check the name, and the login")
}
