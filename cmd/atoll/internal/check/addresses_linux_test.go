package check

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"syscall"
	"testing"
	"time"
)

// bind returns a socket that refuses connections.
func bind(t *testing.T, at netip.AddrPort) int {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	must(t, err)
	t.Cleanup(func() { _ = syscall.Close(socket) })
	must(t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}))
	return socket
}

func TestEachAddressIsTried(t *testing.T) {
	root := issue("root-ca", 0, nil)
	c := serve(t, issue("localhost", 0, root), root)
	refusing := netip.MustParseAddrPort("127.0.0.2:" + c.registry.Port())
	bind(t, refusing)
	c.lookUp = leadsTo(refusing.Addr(), loopback)
	wantSteps(t.Context(), t, c, false, "127.0.0.1 registry ok", "127.0.0.2 connection failed", "refused", "that a node or proxy runs")

	dropping := netip.MustParseAddrPort("127.0.0.3:" + c.registry.Port())
	must(t, syscall.Listen(bind(t, dropping), 0))
	waiting, err := net.Dial("tcp", dropping.String()) // With a full queue, Linux drops further packets.
	must(t, err)
	defer waiting.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	c.lookUp = leadsTo(dropping.Addr())
	wantSteps(ctx, t, c, false, "127.0.0.3 connection failed", "packets are dropped")

	c.lookUp = leadsTo()
	wantSteps(t.Context(), t, c, false, "DNS failed", "name servers")
}

func TestIPv6WithoutTLS(t *testing.T) {
	listener, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("this machine has no IPv6")
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{}}
	server.Start()
	defer server.Close()
	c := &check{registry: &url.URL{Scheme: "https", Host: listener.Addr().String()}}
	wantSteps(t.Context(), t, c, false, "::1 connection ok", "TLS failed", "check "+server.URL)
}
