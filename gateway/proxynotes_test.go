package gateway

import (
	"net/http"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
)

// TestProxyNotes: each misconfiguration is reported once, and a correct setup causes no note.
func TestProxyNotes(t *testing.T) {
	host := func(name string) as { return func(r *http.Request) { r.Host = name } }
	for _, c := range []struct {
		name    string
		trusted bool
		request []as
		note    string // part of the only note; empty for none
	}{
		{"TLS at a stranger", false, []as{host("registry.example"), withHeader("X-Forwarded-Proto", "https")}, "headers of 127.0.0.1,"},
		{"TLS at a trusted proxy", true, []as{host("registry.example"), withHeader("X-Forwarded-Proto", "https")}, ""},
		{"TLS taken off without a word", false, []as{host("registry.example")}, "passwords to http://registry.example,"},
		{"a trusted proxy without a word", true, []as{host("registry.example"), withHeader("X-Forwarded-For", "192.0.2.1")}, "have it set X-Forwarded-Proto"},
		{"a password to an address", false, []as{host("192.0.2.5:5000"), user("alice")}, "passwords to http://192.0.2.5:5000,"},
		{"a check of an address", false, []as{host("192.0.2.5:5000")}, ""},
		{"this machine alone", false, []as{user("alice")}, ""},
		{"this machine by name", false, []as{host("localhost:5000"), user("alice")}, ""},
		{"a host that is none", false, []as{host("a'b")}, ""},
	} {
		var log filetest.Log
		notes := &proxies.Notes{}
		s := startAuth(t, func(cfg *Config) {
			if cfg.ProxyNotes, cfg.Logger = notes, zerolog.New(&log).Level(zerolog.WarnLevel); c.trusted {
				cfg.TrustedProxies = loopback
			}
		})
		for range 3 {
			s.do(http.MethodGet, "/v2/", "", c.request...)
		}
		s.server.Close() // until all is logged
		texts := notes.Texts()
		if c.note == "" && len(texts) == 0 && log.String() == "" {
			continue
		}
		if c.note == "" || len(texts) != 1 || !strings.Contains(texts[0], c.note) || strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), c.note) {
			t.Errorf("%s: notes are %q, the log %s", c.name, texts, log.String())
		}
	}
}
