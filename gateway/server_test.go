package gateway

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/listener/connection"
)

// startTLS starts a TLS server with a test certificate.
func startTLS(t *testing.T, config *http.Server) *httptest.Server {
	t.Helper()
	server := httptest.NewUnstartedServer(nil)
	server.Config = config
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

// startHTTP2 serves a handler by HTTP/2 alone.
func startHTTP2(t *testing.T, handler http.Handler) *httptest.Server {
	t.Helper()
	server := startTLS(t, connection.NewServer(handler, nil, zerolog.Nop()))
	transport := server.Client().Transport.(*http.Transport)
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP2(true)
	return server
}

// TestPlainHTTPOnTLSPort: plain HTTP gets an error that says so.
func TestPlainHTTPOnTLSPort(t *testing.T) {
	handler := New(Config{}, newTestMetadata(t), newMemoryBlobs())
	address := startTLS(t, connection.NewServer(handler, nil, zerolog.Nop())).Listener.Addr().String()
	ctx, cancel := context.WithTimeout(context.Background(), gatewaytest.Patience)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(gatewaytest.Patience))
	if _, err := io.WriteString(conn, "GET /v2/ HTTP/1.1\r\nHost: a\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusBadRequest || !strings.Contains(string(content), "HTTPS") {
		t.Errorf("got %d %q, %v", response.StatusCode, content, err)
	}
}
