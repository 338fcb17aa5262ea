package connection

import (
	"context"
	"crypto/tls"
	"log" //nolint:depguard // http.Server takes no other logger; errorLog passes everything on.
	"net"
	"net/http"
	"time"

	"github.com/rs/zerolog"
)

// Limits of the HTTP server.
const (
	// headerTimeout is how long a client may take to send a request's header.
	headerTimeout = 30 * time.Second
	// idleTimeout is how long a connection may wait for its next request. It is longer than in balancers (60 s in nginx
	// and the large clouds' ones), so that they close first and no request meets a closing connection.
	idleTimeout = 150 * time.Second
	// MaxHeaderBytes has room for 1024 ranges, about 25 KB, and long tokens.
	MaxHeaderBytes = 128 << 10
	// MaxHeaderLines is net/http's own limit. Clients send fewer than 20, and each proxy adds a few.
	MaxHeaderLines = http.DefaultMaxHeaderValueCount
)

// NewServer returns an HTTP server for the gateway's handler. It starts nothing. With a TLS configuration, which
// ServeTLS needs, it answers plain HTTP with a 400 that says so. Requests have no overall time-out: the handler limits
// how long a client may be silent, and a large layer takes as long as it takes.
func NewServer(handler http.Handler, config *tls.Config, logger zerolog.Logger) *http.Server {
	return &http.Server{
		Handler:           handler,
		TLSConfig:         config,
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
		ConnContext:       withConnection,
		// The handler answers "OPTIONS *" too.
		DisableGeneralOptionsHandler: true,

		ErrorLog: log.New(errorLog{logger}, "", 0),
	}
}

// withConnection adds the connection and its PROXY header to the context of its requests.
func withConnection(ctx context.Context, conn net.Conn) context.Context {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	bound, ok := conn.(*boundConn)
	if !ok {
		return ctx
	}
	if bound.header != nil {
		ctx = bound.header.Within(ctx)
	}
	return context.WithValue(ctx, connKey{}, bound)
}

// errorLog logs errors of net/http, which are about broken connections.
type errorLog struct{ log zerolog.Logger }

// Write implements io.Writer.
func (l errorLog) Write(p []byte) (int, error) {
	l.log.Debug().Str("text", string(p)).Msg("http server")
	return len(p), nil
}
