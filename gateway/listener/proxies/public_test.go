package proxies

import (
	"strings"
	"testing"
)

func TestParsePublic(t *testing.T) {
	for text, want := range map[string]string{
		"https://registry.example.com":           "https://registry.example.com",
		"https://Registry.example.com/":          "https://registry.example.com",
		"http://127.0.0.1:5000":                  "http://127.0.0.1:5000",
		"https://[2001:db8::1]:8443":             "https://[2001:db8::1]:8443",
		"registry.example.com":                   "write https://registry.example.com",
		"registry.example.com:5000/":             "write https://registry.example.com:5000",
		"ftp://registry.example.com":             "not a URL like",
		"https://":                               "not a URL like",
		"":                                       "not a URL like",
		"https://registry.example.com/registry/": "has the path /registry/",
		"https://registry.example.com?a=b":       "more than a scheme",
		"https://ann@registry.example.com":       "more than a scheme",
		"https://registry.example.com#top":       "more than a scheme",
		"https://:5000":                          "no valid host",
		"https://a'b":                            "no valid host",
		"https://0.0.0.0:5000":                   "can't connect",
		"https://[::]":                           "can't connect",
	} {
		u, err := ParsePublic(text)
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			got = u.String()
		}
		if !strings.Contains(got, want) || (err == nil) != (got == want) {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

// TestPublicOrigin: the public URL counts for clients that use its name, or whose name nobody tells.
func TestPublicOrigin(t *testing.T) {
	public, err := ParsePublic("https://registry.example.com:8443")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		from Origin
		want string
	}{
		{"the same name, TLS taken off in silence", Origin{Scheme: "http", Host: "registry.example.com", SchemeKnown: true, HostKnown: true}, "https://registry.example.com:8443"},
		{"a proxy that tells nothing", Origin{Scheme: "http", Host: "backend:5000"}, "https://registry.example.com:8443"},
		{"another name", Origin{Scheme: "http", Host: "n1.example.net:5000", SchemeKnown: true, HostKnown: true}, "http://n1.example.net:5000"},
	} {
		if got := c.from.At(public); got.Scheme+"://"+got.Host != c.want || !got.SchemeKnown || !got.HostKnown {
			t.Errorf("%s: %+v, want %s", c.name, got, c.want)
		}
		if got := c.from.At(nil); got != c.from {
			t.Errorf("%s: without a public URL %+v", c.name, got)
		}
	}
}
