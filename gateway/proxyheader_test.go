package gateway

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pires/go-proxyproto"
	"github.com/pires/go-proxyproto/tlvparse"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
)

// proxied is a server whose connections begin with a given header.
type proxied struct {
	*httptest.Server
	log   filetest.Log
	notes proxies.Notes
}

func startProxied(t *testing.T, secured bool, trusted []netip.Prefix) *proxied {
	t.Helper()
	p := &proxied{Server: httptest.NewUnstartedServer(nil)}
	logger := zerolog.New(&p.log)
	accounts := newMemoryAccounts(t, testPolicy)
	auth := &login.AuthConfig{Accounts: accounts}
	cfg := Config{Logger: logger, TrustedProxies: trusted, ProxyNotes: &p.notes, Auth: auth}
	handler := New(cfg, newTestMetadata(t), newMemoryBlobs())
	p.Config = connection.NewServer(handler, nil, zerolog.Nop())
	p.Listener = connection.NewListener(p.Listener, connection.ListenerConfig{MaxConnections: 10, PlainHTTP: !secured, TrustedProxies: trusted, ProxyNotes: &p.notes, Logger: logger})
	if secured {
		p.StartTLS()
	} else {
		p.Start()
	}
	t.Cleanup(p.Close)
	return p
}

// get makes two requests on a connection that begins with a header, and returns the realm.
func (p *proxied) get(t *testing.T, header string) (realm string, err error) {
	t.Helper()
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
			if err == nil {
				_, err = io.WriteString(conn, header)
			}
			return conn, err
		},
	}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: gatewaytest.Patience}
	for range 2 {
		request := requesttest.New(t, http.MethodGet, p.URL+"/v2/", nil)
		request.Host = "registry.example"
		request.Header.Set("X-Forwarded-For", "198.51.100.1") // anybody can send this
		response, err := client.Do(request)
		if err != nil {
			return "", err
		}
		_, _ = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusUnauthorized {
			return response.Status, nil
		}
		realm, _, _ = strings.Cut(strings.TrimPrefix(response.Header.Get("WWW-Authenticate"), `Bearer realm="`), `"`)
	}
	return realm, nil
}

// header2 is a PROXY header of version 2.
func header2(t *testing.T, command proxyproto.ProtocolVersionAndCommand, source string, more ...proxyproto.TLV) string {
	t.Helper()
	from, to := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(source)), net.TCPAddrFromAddrPort(netip.MustParseAddrPort("[2001:db8::5]:443"))
	header := proxyproto.HeaderProxyFromAddrs(2, from, to)
	header.Command = command
	if err := header.SetTLVs(more); err != nil {
		t.Fatal(err)
	}
	text, err := header.Format()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestProxyHeader: a trusted proxy names the client, or sends no header.
func TestProxyHeader(t *testing.T) {
	version := proxyproto.TLV{Type: proxyproto.PP2_SUBTYPE_SSL_VERSION, Value: []byte("TLSv1.3")}
	overTLS, err := tlvparse.PP2SSL{Client: tlvparse.PP2_BITFIELD_CLIENT_SSL, TLV: []proxyproto.TLV{version}}.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	long := proxyproto.TLV{Type: proxyproto.PP2_TYPE_NOOP, Value: make([]byte, 3000)}
	for _, c := range []struct{ name, header, client, scheme string }{
		{"none", "", "198.51.100.1", "http"},
		{"version 1", "PROXY TCP4 192.0.2.9 192.0.2.1 4711 443\r\n", "192.0.2.9", "http"},
		{"version 1, IPv6", "PROXY TCP6 2001:db8::9 2001:db8::1 4711 443\r\n", "2001:db8::9", "http"},
		{"version 1, unknown", "PROXY UNKNOWN\r\n", "198.51.100.1", "http"},
		{"version 2", header2(t, proxyproto.PROXY, "[2001:db8::9]:4711"), "2001:db8::9", "http"},
		{"version 2, the proxy's own", header2(t, proxyproto.LOCAL, "[2001:db8::9]:4711"), "198.51.100.1", "http"},
		{"version 2, TLS taken off", header2(t, proxyproto.PROXY, "[2001:db8::9]:4711", overTLS), "2001:db8::9", "https"},
		{"version 2, much of it", header2(t, proxyproto.PROXY, "[2001:db8::9]:4711", long), "2001:db8::9", "http"},
	} {
		for _, secured := range []bool{false, true} {
			p, scheme := startProxied(t, secured, loopback), c.scheme
			if secured {
				scheme = "https"
			}
			if realm, err := p.get(t, c.header); err != nil || realm != scheme+"://registry.example/token" {
				t.Errorf("%s, TLS %t: the realm is %q, %v", c.name, secured, realm, err)
			}
			gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return strings.Count(p.log.String(), `"client":"`+c.client+`"`) == 2 })
			if notes := strings.Join(p.notes.Texts(), "\n"); strings.Contains(notes, "not in registry.trusted-proxies") {
				t.Errorf("%s: %s", c.name, notes)
			}
		}
	}
}

// TestProxyHeaderRefused: a malformed header, or one from an untrusted peer, ends the connection, and the operator is
// warned once.
func TestProxyHeaderRefused(t *testing.T) {
	const good = "PROXY TCP4 192.0.2.9 192.0.2.1 4711 443\r\n"
	for _, c := range []struct {
		name, header string
		trusted      []netip.Prefix
		note         string
	}{
		{"a stranger", good, nil, "not in registry.trusted-proxies"},
		{"a stranger, version 2", header2(t, proxyproto.PROXY, "[2001:db8::9]:4711"), nil, "not in registry.trusted-proxies"},
		{"no address", "PROXY TCP4 a b 1 2\r\n", loopback, "invalid PROXY header"},
		{"an unknown version 2", string(proxyproto.SIGV2) + "\x31\x11\x00\x00", loopback, "invalid PROXY header"},
		{"two of them", good + good, loopback, "two PROXY headers"},
	} {
		for _, secured := range []bool{false, true} {
			p := startProxied(t, secured, c.trusted)
			for range 3 {
				if answer, err := p.get(t, c.header); err == nil && !strings.HasPrefix(answer, "400") {
					t.Errorf("%s, TLS %t: it was served: %s", c.name, secured, answer)
				}
			}
			if strings.Contains(p.log.String(), "192.0.2.9") {
				t.Errorf("%s: it is believed: %s", c.name, p.log.String())
			}
			if notes := strings.Join(p.notes.Texts(), "\n"); strings.Count(notes, c.note) != 1 || strings.Count(p.log.String(), c.note) != 1 {
				t.Errorf("%s, TLS %t: notes are %q, the log %s", c.name, secured, notes, p.log.String())
			}
		}
	}
}

// TestProxyHeaderHoldsUpNobody: a silent connection delays neither others nor the shutdown.
func TestProxyHeaderHoldsUpNobody(t *testing.T) {
	p := startProxied(t, false, loopback)
	silent := nettest.Dial(t, p.Listener.Addr().String())
	if _, err := p.get(t, ""); err != nil {
		t.Error(err)
	}
	_ = p.Config.Close()
	_ = silent.SetReadDeadline(time.Now().Add(gatewaytest.Patience))
	if _, err := silent.Read(make([]byte, 1)); err == nil || strings.Contains(err.Error(), "timeout") {
		t.Errorf("the connection has outlived its server: %v", err)
	}
}

// TestCheckWithoutHost: balancers check by HTTP/1.0 without a host. The realm is then the address they used.
func TestCheckWithoutHost(t *testing.T) {
	p := startProxied(t, false, nil)
	address := p.Listener.Addr().String()
	for _, request := range []string{"GET /v2/ HTTP/1.0\r\n\r\n", "HEAD /v2/ HTTP/1.0\r\n\r\n", "GET /v2/ HTTP/1.1\r\nHost:\r\nConnection: close\r\n\r\n"} {
		conn := nettest.Dial(t, address)
		_ = conn.SetDeadline(time.Now().Add(gatewaytest.Patience))
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if got := response.Header.Get("WWW-Authenticate"); response.StatusCode != http.StatusUnauthorized || !strings.Contains(got, `realm="http://`+address+`/token"`) {
			t.Errorf("%q: %s %s", request, response.Status, got)
		}
	}
	if notes := p.notes.Texts(); len(notes) > 0 {
		t.Errorf("checks are noted: %q", notes)
	}
}
