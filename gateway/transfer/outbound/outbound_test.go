package outbound

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func TestClient(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	secure := registrytest.New(t, registrytest.Options{TLS: true, User: "ann", Password: "s3cret"})
	own := registrytest.New(t, registrytest.Options{})
	guard := &Guard{Own: []netip.AddrPort{netip.MustParseAddrPort(strings.TrimPrefix(own.URL, "http://"))}}
	below := httptest.NewServer(http.StripPrefix("/path", r))
	defer below.Close()
	content := registrytest.Layer("a", 1000)
	blob := r.Blob("app", "text/plain", content)
	secure.Blob("app", "text/plain", content)

	for name, c := range map[string]struct {
		cfg   Config
		fault registrytest.Fault
		want  string
	}{
		"login and CA":       {cfg: Config{URL: secure.URL, CA: secure.CA, User: "ann", Password: "s3cret"}},
		"wrong login":        {cfg: Config{URL: secure.URL, CA: secure.CA, User: "bob", Password: "s3cret"}, want: "401"},
		"no CA":              {cfg: Config{URL: secure.URL}, want: "give its CA"},
		"below a path":       {cfg: Config{URL: below.URL + "/path/v2/"}},
		"retried":            {Config{URL: r.URL, Retries: 1}, registrytest.Times(1, registrytest.Status(503)), ""},
		"retries end":        {Config{URL: r.URL, Retries: 1}, registrytest.Times(2, registrytest.Status(503)), "503"},
		"resumed":            {Config{URL: r.URL}, registrytest.Cut(1000), ""},
		"resumed often":      {Config{URL: r.URL}, registrytest.Cut(10), ""},
		"no progress":        {Config{URL: r.URL}, registrytest.Cut(0), "ended before"},
		"no header":          {Config{URL: r.URL, Stall: 200 * time.Millisecond}, registrytest.Hang(), "no answer"},
		"no body":            {Config{URL: r.URL, Stall: 200 * time.Millisecond}, registrytest.Stall(0, nil), "no answer"},
		"forbidden redirect": {Config{URL: r.URL, Guard: guard}, registrytest.Status(307, "Location", own.URL+"/?s3cret"), "port of this node"},
		"forbidden realm":    {Config{URL: r.URL, Guard: guard}, registrytest.Status(401, "Www-Authenticate", `Bearer realm="`+own.URL+`"`), "port of this node"},
	} {
		t.Run(name, func(t *testing.T) {
			if c.fault != nil {
				defer r.Inject(t, "", c.fault)()
			}
			client, err := New(c.cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			var got []byte
			body, err := client.Repository("app").Blobs().Fetch(t.Context(), blob)
			if err == nil {
				got, err = io.ReadAll(body)
				err = errors.Join(err, body.Close())
			}
			switch {
			case err == nil && (c.want != "" || !bytes.Equal(got, content)):
				t.Errorf("got %d bytes, want %q", len(got), c.want)
			case err != nil && (c.want == "" || !strings.Contains(Explain(err), c.want) || strings.Contains(Explain(err), "s3cret")):
				t.Errorf("got %s, want %q", Explain(err), c.want)
			}
		})
	}
	if n := own.Count(""); n > 0 {
		t.Errorf("the forbidden address had %d requests", n)
	}
}
