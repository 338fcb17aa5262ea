package connection

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/buffer"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

type countingWriter struct {
	io.Writer
	writes *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.writes.Add(1)
	return w.Writer.Write(p)
}

// serveBulk starts a server with TLS that sends content repeatedly in each response, and counts its writes to the kernel.
func serveBulk(t *testing.T, content []byte, times int, http2 bool) (*httptest.Server, *boundListener, *atomic.Int64) {
	server, writes := httptest.NewUnstartedServer(nil), &atomic.Int64{}
	listener := NewListener(server.Listener, ListenerConfig{MaxConnections: 100}).(*boundListener)
	server.Listener, server.EnableHTTP2 = listener, http2
	server.Config = NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for range times {
			if _, err := WriteBulk(w, r, content); err != nil {
				return
			}
		}
	}), nil, zerolog.Nop())
	server.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		ctx = withConnection(ctx, conn)
		bound := ctx.Value(connKey{}).(*boundConn)
		bound.out = buffer.NewCork(countingWriter{bound.TCPConn, writes})
		return ctx
	}
	server.StartTLS()
	server.Client().Timeout = 2 * time.Minute
	t.Cleanup(server.Close)
	return server, listener, writes
}

func TestBulkArrivesInFewWrites(t *testing.T) {
	const times = 3
	for _, http2 := range []bool{false, true} {
		for _, size := range []int{1, minBulkBytes, 256<<10 + 1, 2 << 20} {
			content := make([]byte, size)
			_, _ = rand.NewChaCha8([32]byte{}).Read(content)
			server, _, writes := serveBulk(t, content, times, http2)
			response, err := server.Client().Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(response.Body)
			response.Body.Close()
			if err != nil || !bytes.Equal(got, bytes.Repeat(content, times)) {
				t.Errorf("%s, %d bytes at once: %d other bytes came (%v)", response.Proto, size, len(got), err)
			}
			if most := int64(10 + len(got)/(128<<10)); !http2 && writes.Load() > most {
				t.Errorf("%d bytes at once: %d writes, want at most %d", size, writes.Load(), most)
			}
		}
	}
}

// Clients that stop reading keep neither others from being served, nor the server from closing.
func TestStalledClientsOfBulk(t *testing.T) {
	server, listener, _ := serveBulk(t, make([]byte, 256<<10), 1<<20, false)
	stall := func() {
		response, err := server.Client().Get(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { response.Body.Close() })
	}
	for len(listener.corked) < maxCorked { // The limit on connections ends this otherwise.
		stall()
	}
	stall()
	began := time.Now()
	server.Config.Close()
	// TLS would wait 5 s for each of them.
	if took := time.Since(began); took > 12*time.Second {
		t.Errorf("closing took %v", took)
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return len(listener.corked) == 0 })
}
