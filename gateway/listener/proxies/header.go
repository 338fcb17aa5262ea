package proxies

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"
	"github.com/pires/go-proxyproto/tlvparse"
)

// headerBytes has room for most headers, and for any of version 1, which must arrive at once.
const headerBytes = 256

// Header is the PROXY protocol header, version 1 or 2, in which a trusted proxy names the client of a connection. It is
// read when first needed, and never by the goroutine that accepts connections.
type Header struct {
	conn *net.TCPConn
	// patience is how long the proxy may take to send it.
	patience time.Duration
	once     sync.Once
	// rest holds what was read beyond the header.
	rest           *bufio.Reader
	client, server net.Addr
	// endedTLS says that the client spoke TLS to the proxy.
	endedTLS bool
	err      error
}

// NewHeader returns the header of a new connection, which is read when first needed. The proxy may take as long as
// patience to send it.
func NewHeader(conn *net.TCPConn, patience time.Duration) *Header {
	return &Header{conn: conn, patience: patience, rest: bufio.NewReaderSize(conn, headerBytes)}
}

// await returns the header once it was read or has failed.
func (h *Header) await() *Header {
	h.once.Do(func() {
		// The connection is new, so nobody has set a deadline yet. A closed one fails below.
		_ = h.conn.SetReadDeadline(time.Now().Add(h.patience))
		h.err = h.parse()
		_ = h.conn.SetReadDeadline(time.Time{})
	})
	return h
}

// errHeader is for a malformed header.
var errHeader = errors.New("invalid PROXY header")

func (h *Header) parse() error {
	header, err := proxyproto.Read(h.rest)
	var broken *net.OpError
	switch {
	case errors.Is(err, proxyproto.ErrNoProxyProtocol):
		return nil
	case errors.As(err, &broken):
		return broken // unwrapped: net/http checks the type
	case err != nil:
		return fmt.Errorf("%w: %w", errHeader, err)
	}
	if client, server, ok := header.TCPAddrs(); ok && header.Command.IsProxy() {
		h.client, h.server = client, server
	}
	more, err := header.TLVs()
	if err != nil {
		return fmt.Errorf("%w: %w", errHeader, err)
	}
	ssl, ok := tlvparse.FindSSL(more)
	h.endedTLS = ok && ssl.ClientSSL()
	return nil
}

// Refused returns why the header is malformed; nil if it is not. Call it after Read.
func (h *Header) Refused() error {
	if errors.Is(h.err, errHeader) {
		return h.err
	}
	return nil
}

// Client is the client's address; nil if the proxy speaks for itself, as in a health check, or sent no header.
func (h *Header) Client() net.Addr { return h.await().client }

// Server is the address the client connected to; nil for the same reasons.
func (h *Header) Server() net.Addr { return h.await().server }

// Read returns what follows the header.
func (h *Header) Read(p []byte) (int, error) {
	if h.await().err != nil {
		return 0, h.err
	}
	if h.rest != nil && h.rest.Buffered() > 0 {
		return h.rest.Read(p)
	}
	h.rest = nil
	return h.conn.Read(p)
}

// IsHeader reports whether a connection begins with a PROXY header.
func IsHeader(first []byte) bool {
	return bytes.HasPrefix(first, []byte("PROXY ")) || bytes.HasPrefix(first, proxyproto.SIGV2)
}

// headerKey is the context key of a request's PROXY header.
type headerKey struct{}

// Within returns a context for requests on this connection.
func (h *Header) Within(ctx context.Context) context.Context {
	return context.WithValue(ctx, headerKey{}, h)
}

// HasHeader reports whether a trusted proxy has named the client of the request's connection.
func HasHeader(r *http.Request) bool {
	header, ok := r.Context().Value(headerKey{}).(*Header)
	return ok && header.await().client != nil
}

// EndedTLS reports whether a proxy has terminated the client's TLS, by its PROXY header.
func EndedTLS(r *http.Request) bool {
	header, ok := r.Context().Value(headerKey{}).(*Header)
	return ok && header.await().endedTLS
}
