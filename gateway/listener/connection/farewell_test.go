package connection

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// startFarewell starts a server, with TLS or without, to be shut down.
func startFarewell(t *testing.T, secured bool) (server *http.Server, farewell *Farewell, url string) {
	t.Helper()
	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // as nodes listen
	tcp, err := plain.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener := NewListener(tcp, ListenerConfig{MaxConnections: 1000, Logger: zerolog.Nop()})
	serve, url := func() error { return server.Serve(listener) }, "http://"+tcp.Addr().String()
	var config *tls.Config
	if secured {
		other := httptest.NewTLSServer(nil) // for its certificate
		other.Close()
		config = &tls.Config{Certificates: other.TLS.Certificates}
		serve, url = func() error { return server.ServeTLS(listener, "", "") }, "https://"+tcp.Addr().String()
	}
	server = NewServer(http.HandlerFunc(swallow), config, zerolog.Nop())
	farewell = NewFarewell(server, listener)
	ended := make(chan error, 1)
	go func() { ended <- serve() }()
	t.Cleanup(func() {
		_ = server.Close()
		if err := <-ended; !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
	return server, farewell, url
}

// swallow answers after reading all of the request.
func swallow(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }

// beginUpload sends a request that no client repeats by itself.
func beginUpload(transport *http.Transport, url string) (*http.Response, error) {
	request, err := http.NewRequest(http.MethodPost, url+"/v2/a/blobs/uploads/", nil)
	if err != nil {
		return nil, err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	_, err = io.Copy(io.Discard, answer.Body)
	return answer, errors.Join(err, answer.Body.Close())
}

// Clients that keep coming are served until they are refused: no accepted connection is dropped, and none is closed
// while a request arrives.
func TestFarewellUnderLoad(t *testing.T) {
	needtest.Root(t) // Some kernels refuse the socket filter of ignoreNew to other users.
	t.Parallel()
	for _, test := range []struct {
		name      string
		protocol  int
		transport *http.Transport
	}{
		{"a connection for each request", 1, &http.Transport{DisableKeepAlives: true}},
		{"connections that are kept", 1, &http.Transport{}},
		{"HTTP/2", 2, &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			const clients = 8
			server, farewell, url := startFarewell(t, test.protocol == 2)
			defer test.transport.CloseIdleConnections()
			var served atomic.Int64
			var coming sync.WaitGroup
			for range clients {
				coming.Go(func() {
					for {
						answer, err := beginUpload(test.transport, url)
						if errors.Is(err, syscall.ECONNREFUSED) {
							return
						}
						if err != nil || answer.StatusCode != http.StatusOK || answer.ProtoMajor != test.protocol {
							t.Errorf("after %d requests: %v, %+v", served.Load(), err, answer)
							return
						}
						served.Add(1)
					}
				})
			}
			gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return served.Load() > 10*clients })
			farewell.Begin(false)
			// Clients may have opened connections without using them. These must be silent for quiet, and for 5 s in
			// all before Shutdown closes them.
			ctx, cancel := context.WithTimeout(t.Context(), 2*gatewaytest.Patience)
			defer cancel()
			farewell.Wait(ctx, gatewaytest.Patience/10, time.Now().Add(300*time.Millisecond))
			if err := server.Shutdown(ctx); err != nil {
				t.Error(err)
			}
			coming.Wait()
		})
	}
}

// Clients that have been silent for long are not waited for; without expected clients, nobody is.
func TestFarewellFromTheSilent(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name           string
		asks, expected bool
		quiet          time.Duration
	}{
		{"nobody came", false, false, gatewaytest.Patience / 2},
		{"a balancer is there", false, true, gatewaytest.Patience / 20},
		{"a client has asked", true, false, gatewaytest.Patience / 20},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			server, farewell, url := startFarewell(t, false)
			transport := &http.Transport{}
			defer transport.CloseIdleConnections()
			began := time.Now()
			if test.asks {
				if answer, err := beginUpload(transport, url); err != nil || answer.Close {
					t.Fatalf("%v, %+v", err, answer)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), gatewaytest.Patience)
			defer cancel()
			farewell.Begin(test.expected)
			farewell.Wait(ctx, test.quiet, began.Add(gatewaytest.Patience))
			took := time.Since(began)
			if waited := took >= test.quiet; waited != (test.asks || test.expected) || ctx.Err() != nil {
				t.Errorf("the farewell takes %s, where quiet is %s without a sign of life", took, test.quiet)
			}
			if err := server.Shutdown(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

// The client of a long request has another step to go, and may need a new connection for it.
func TestFarewellAwaitsTheNextStep(t *testing.T) {
	t.Parallel()
	const quiet = gatewaytest.Patience / 20
	server, farewell, url := startFarewell(t, false)
	transport := &http.Transport{DisableKeepAlives: true}
	body, feed := io.Pipe()
	request, err := http.NewRequest(http.MethodPost, url+"/v2/a/blobs/uploads/", body)
	if err != nil {
		t.Fatal(err)
	}
	pushed := make(chan error, 1)
	go func() { // the receive below waits for it
		answer, err := transport.RoundTrip(request)
		if err == nil {
			err = answer.Body.Close()
		}
		pushed <- err
	}()
	hasRun := func(long time.Duration) func() bool {
		return func() bool { _, running, _ := farewell.activity(); return running >= long }
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, hasRun(quiet))
	ctx, cancel := context.WithTimeout(t.Context(), gatewaytest.Patience)
	defer cancel()
	farewell.Begin(false)
	ended := make(chan struct{})
	go func() { defer close(ended); farewell.Wait(ctx, quiet, time.Now()) }()
	gatewaytest.Eventually(t, gatewaytest.Patience, hasRun(3*quiet))
	if _, err := io.WriteString(feed, "long"); err != nil {
		t.Error(err)
	}
	_ = feed.Close()
	if err := <-pushed; err != nil {
		t.Errorf("the request that was under way: %v", err)
	}
	if answer, err := beginUpload(transport, url); err != nil || !answer.Close {
		t.Errorf("the next one: %v, %+v", err, answer)
	}
	<-ended
	if err := server.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

func TestHijackedConnectionIsNoClient(t *testing.T) {
	for end, awaited := range map[http.ConnState]bool{http.StateIdle: true, http.StateClosed: true, http.StateHijacked: false} {
		f, conn := NewFarewell(&http.Server{}, nil), &net.TCPConn{}
		for _, state := range []http.ConnState{http.StateNew, http.StateActive, end} {
			f.note(conn, state)
		}
		if _, _, silent := f.activity(); (silent < time.Hour) != awaited {
			t.Errorf("after %s, clients have been silent for %s", end, silent)
		}
	}
}
