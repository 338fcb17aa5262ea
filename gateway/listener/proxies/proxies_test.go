package proxies

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"path"
	"strings"
	"testing"
)

func TestOrigin(t *testing.T) {
	trusted := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fd00::/8")}
	for _, c := range []struct {
		name   string
		remote string
		tls    bool
		header http.Header
		want   string // client scheme host; a question mark after what is unknown
	}{
		{name: "direct", remote: "192.0.2.1:5", want: "192.0.2.1 http registry.test:5000"},
		{name: "direct by TLS", remote: "192.0.2.1:5", tls: true, want: "192.0.2.1 https registry.test:5000"},
		{name: "IPv4 in IPv6", remote: "[::ffff:192.0.2.1]:5", want: "192.0.2.1 http registry.test:5000"},
		{name: "no address", remote: "@", want: "invalid IP http registry.test:5000"},
		{
			name: "a client's own headers", remote: "192.0.2.1:5",
			header: http.Header{"X-Forwarded-For": {"1.1.1.1"}, "X-Forwarded-Proto": {"https"}, "Forwarded": {"for=1.1.1.1;proto=https;host=evil"}},
			want:   "192.0.2.1 https? registry.test:5000?", // a liar gains nothing
		},
		{
			name: "a stranger's port and prefix", remote: "192.0.2.1:5",
			header: http.Header{"X-Forwarded-Port": {"8443"}, "X-Forwarded-Prefix": {"/evil"}}, want: "192.0.2.1 http? registry.test:5000?",
		},
		{
			name: "one proxy", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-For": {"192.0.2.1"}, "X-Forwarded-Proto": {"https"}, "X-Forwarded-Host": {"registry.example"}},
			want:   "192.0.2.1 https registry.example",
		},
		{
			name: "what the client put before", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-For": {"1.1.1.1, 192.0.2.1"}, "X-Forwarded-Proto": {"https, http"}, "X-Forwarded-Host": {"evil, registry.example"}},
			want:   "192.0.2.1 http registry.example",
		},
		{
			name: "proxies behind one another", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-For": {"1.1.1.1, 192.0.2.1", "10.0.0.2"}, "X-Forwarded-Proto": {"gopher, https, http"}},
			want:   "192.0.2.1 https registry.test:5000?",
		},
		{
			name: "all of them trusted", remote: "10.0.0.1:5", header: http.Header{"X-Forwarded-For": {"10.0.0.3, 10.0.0.2"}},
			want: "10.0.0.3 http? registry.test:5000?",
		},
		{
			name: "Forwarded beside X-Forwarded-For does not count", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-For": {"192.0.2.1"}, "Forwarded": {"for=1.1.1.1;proto=https;host=evil"}},
			want:   "192.0.2.1 http? registry.test:5000?",
		},
		{
			name: "Forwarded", remote: "[fd00::1]:5",
			header: http.Header{"Forwarded": {`for=1.1.1.1;host=evil, For="[2001:db8::1]:4711";Proto=HTTPS;host="registry.example:443"`, "for=10.0.0.2"}},
			want:   "2001:db8::1 https registry.example:443",
		},
		{
			name: "obfuscated", remote: "10.0.0.1:5", header: http.Header{"Forwarded": {"for=1.1.1.1, for=_hidden;proto=https, for=unknown"}},
			want: "10.0.0.1 http? registry.test:5000?",
		},
		{
			name: "quotes hide separators", remote: "10.0.0.1:5", header: http.Header{"Forwarded": {`for=192.0.2.1;secret="a\",;for=1.1.1.1";proto=https`}},
			want: "192.0.2.1 https registry.test:5000?",
		},
		{
			name: "a host that is none", remote: "10.0.0.1:5", header: http.Header{"X-Forwarded-For": {"192.0.2.1"}, "X-Forwarded-Host": {"a/b?c@d"}},
			want: "192.0.2.1 http? registry.test:5000?",
		},
		{
			name: "a proxy that keeps the client's address to itself", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-Proto": {"http", "HTTPS"}, "X-Forwarded-Host": {"registry.example"}, "Forwarded": {"for=1.1.1.1;proto=http"}},
			want:   "10.0.0.1 https registry.example",
		},
		{
			name: "the outer proxy does not say what the inner one does", remote: "10.0.0.1:5",
			header: http.Header{"Forwarded": {"for=192.0.2.1, for=10.0.0.2;proto=https;host=registry.example"}},
			want:   "192.0.2.1 https? registry.example?",
		},
		{
			name: "neither one scheme for all nor one for each", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-For": {"192.0.2.1, 10.0.0.3, 10.0.0.2"}, "X-Forwarded-Proto": {"https, http"}},
			want:   "192.0.2.1 http? registry.test:5000?",
		},
		{
			name: "a trusted proxy that leaves no trace", remote: "10.0.0.1:5",
			want: "10.0.0.1 http registry.test:5000",
		},
		{
			name: "more proxies than anybody has", remote: "10.0.0.1:5", header: http.Header{"X-Forwarded-For": {strings.Repeat("10.0.0.9,", 100)}},
			want: "10.0.0.9 http? registry.test:5000?",
		},
		{
			name: "a port apart from the host", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-For": {"192.0.2.1"}, "X-Forwarded-Proto": {"https"}, "X-Forwarded-Host": {"registry.example"}, "X-Forwarded-Port": {"8443"}},
			want:   "192.0.2.1 https registry.example:8443",
		},
		{
			name: "a port that is in the host", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-Host": {"registry.example:8443"}, "X-Forwarded-Port": {"443"}}, want: "10.0.0.1 http? registry.example:8443",
		},
		{
			name: "a port of an address", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-Host": {"[2001:db8::1]"}, "X-Forwarded-Port": {"8443"}}, want: "10.0.0.1 http? [2001:db8::1]:8443",
		},
		{
			name: "the port of an inner proxy", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-Host": {"registry.example"}, "X-Forwarded-Port": {"80"}}, want: "10.0.0.1 https registry.example",
		},
		{
			name: "a port that is none", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-Host": {"registry.example"}, "X-Forwarded-Port": {"x"}}, want: "10.0.0.1 http? registry.example",
		},
		{
			name: "below a path", remote: "10.0.0.1:5",
			header: http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-Host": {"example.com"}, "X-Forwarded-Prefix": {"/registry/"}}, want: "10.0.0.1 https example.com /registry",
		},
		{
			name: "below two paths", remote: "10.0.0.1:5", header: http.Header{"X-Forwarded-Prefix": {"/a/b", "/c"}}, want: "10.0.0.1 http? registry.test:5000? /a/b/c",
		},
		{
			name: "another host for a path", remote: "10.0.0.1:5", header: http.Header{"X-Forwarded-Prefix": {"//evil.example"}}, want: "10.0.0.1 http? registry.test:5000?",
		},
		{
			name: "up from a path", remote: "10.0.0.1:5", header: http.Header{"X-Forwarded-Prefix": {"/a/../b"}}, want: "10.0.0.1 http? registry.test:5000?",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodGet, "http://registry.test:5000/v2/", nil)
			r.RemoteAddr = c.remote
			if c.header != nil {
				r.Header = c.header
			}
			if c.tls {
				r.TLS = &tls.ConnectionState{}
			}
			o := OriginOf(r, trusted)
			got := o.Client.String() + " " + o.Scheme
			if !o.SchemeKnown {
				got += "?"
			}
			if got += " " + o.Host; !o.HostKnown {
				got += "?"
			}
			if o.Prefix != "" {
				got += " " + o.Prefix
			}
			if got != c.want {
				t.Errorf("origin is %s, not %s", got, c.want)
			}
		})
	}
}

// FuzzOrigin: any headers give an origin that is valid in URLs and logs, and is the connection's own unless a proxy is
// trusted.
func FuzzOrigin(f *testing.F) {
	f.Add(`for="[2001:db8::1]:4711";proto=https;host="a,b"`, "", "", "", "", "")
	f.Add("", "1.1.1.1, 10.0.0.1", "https, http", "registry.example", "8443", "/a, /b")
	f.Add(`for="`, `"\`, `"`, "[::1", "-1", "//a")
	everybody := []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}
	f.Fuzz(func(t *testing.T, forwarded, clients, schemes, hosts, ports, prefixes string) {
		r := httptest.NewRequest(http.MethodGet, "http://registry.test:5000/v2/", nil)
		r.Header = http.Header{
			"Forwarded": {forwarded}, "X-Forwarded-For": {clients}, "X-Forwarded-Proto": {schemes}, "X-Forwarded-Host": {hosts},
			"X-Forwarded-Port": {ports}, "X-Forwarded-Prefix": {prefixes},
		}
		o := OriginOf(r, everybody)
		if (o.Scheme != "http" && o.Scheme != "https") || !ValidHost(o.Host) || !o.Client.IsValid() {
			t.Errorf("origin is %+v", o)
		}
		if target, err := url.Parse(o.Prefix + "/v2/"); err != nil || target.Host != "" || path.Clean(target.Path)+"/" != target.Path {
			t.Errorf("prefix is %q", o.Prefix)
		}
		if o := OriginOf(r, nil); o.SchemeKnown || o.Prefix != "" || o.Host != "registry.test:5000" || o.Client != netip.MustParseAddr("192.0.2.1") {
			t.Errorf("without trust the origin is %+v", o)
		}
	})
}
