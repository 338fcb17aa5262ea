package floor

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
)

// requestsPerBlock makes requests take about as long as the other pieces.
const requestsPerBlock = 8

func (b *bench) plain() (Cost, error)   { return b.download((*httptest.Server).Start) }
func (b *bench) secured() (Cost, error) { return b.download((*httptest.Server).StartTLS) }

// download has each stream get its blocks in one response.
func (b *bench) download(start func(*httptest.Server)) (Cost, error) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(b.blocks*blockBytes))
		w.Header().Set("Connection", "close")
		_ = b.repeat(func(int) error { _, err := w.Write(b.block); return err }) // The client notices.
	}))
	server.Listener = joiningListener{server.Listener}
	start(server)
	defer server.Close()
	return timed(b.gigabytes(), streams, func(int) error {
		response, err := b.get(server)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		into := make([]byte, blockBytes)
		return b.repeat(func(int) error { _, err := io.ReadFull(response.Body, into); return err })
	})
}

func (b *bench) request() (Cost, error) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	server.Client().Transport.(*http.Transport).MaxIdleConnsPerHost = streams
	return timed(float64(streams*b.blocks*requestsPerBlock), streams, func(int) error {
		return b.repeat(func(int) error {
			for range requestsPerBlock {
				response, err := b.get(server)
				if err != nil {
					return err
				}
				response.Body.Close()
			}
			return nil
		})
	})
}

func (b *bench) get(server *httptest.Server) (*http.Response, error) {
	request, err := http.NewRequestWithContext(b.ctx, http.MethodGet, server.URL, nil)
	if err != nil {
		return nil, err
	}
	return server.Client().Do(request)
}

// joinBytes is how much of TLS records is written at once.
const joinBytes = 128 << 10

// joiningListener has connections that join whole TLS records into larger writes, as links between nodes do.
type joiningListener struct{ net.Listener }

// Accept implements net.Listener.
func (l joiningListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return joiningConn{conn, bufio.NewWriterSize(conn, joinBytes)}, nil
}

type joiningConn struct {
	net.Conn
	held *bufio.Writer
}

// Write implements net.Conn. Nothing stays held for good, since TLS ends with a short record.
func (c joiningConn) Write(p []byte) (int, error) {
	const recordBytes = 16 << 10
	n, err := c.held.Write(p)
	if len(p)/recordBytes != 1 {
		err = errors.Join(err, c.held.Flush())
	}
	return n, err
}
