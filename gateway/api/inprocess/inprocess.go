// Package inprocess lets a node be its own client. Copies, imports and mirrors speak the registry's protocol to its handler without a
// connection, so that rights, quotas, immutable tags, the audit log and events hold for them as for any push.
package inprocess

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/redirect"
)

// URL is the registry's for a Transport. Nothing resolves it.
const URL = "http://this-cluster.invalid"

type senderKey struct{}

// WithSender returns a context for requests that need no login, since their sender is known.
func WithSender(ctx context.Context, who login.Identity) context.Context {
	return context.WithValue(ctx, senderKey{}, who)
}

// Sender returns who has sent a request; known is false for one that came by the registry's port.
func Sender(r *http.Request) (who login.Identity, known bool) {
	who, known = r.Context().Value(senderKey{}).(login.Identity)
	return who, known
}

type trialKey struct{}

// IsTrial reports whether a request only asks what its sender would be told.
func IsTrial(r *http.Request) bool { return r.Context().Value(trialKey{}) != nil }

// Transport is an http.RoundTripper that has a handler answer. Bodies stream both ways, and no pull is redirected.
type Transport struct {
	Handler http.Handler
	// Who has the rights that count, and is named in events and logs.
	Who login.Identity
	// Address is from where Who has asked for the work, without a port; empty for none.
	Address string
	// Trial has a GET or PUT of a manifest meet all checks of a client's, and end with 204 instead of being served or stored.
	Trial bool
}

// RoundTrip implements http.RoundTripper. The handler runs until it is done, the request's context ends, or the answer is closed.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	// Values stay behind: they may be those of a request that this one is made for.
	ctx, cancel := context.WithCancel(WithSender(context.Background(), t.Who))
	from, to := io.Pipe()
	unwatch := context.AfterFunc(r.Context(), func() {
		to.CloseWithError(context.Cause(r.Context()))
		cancel()
	})
	w := &writer{header: http.Header{}, body: to, begun: make(chan *http.Response, 1)}
	received := t.received(ctx, r)
	go func() {
		defer cancel()
		defer unwatch()
		defer received.Body.Close()
		w.serve(t.Handler, received)
	}()
	select {
	case answer := <-w.begun:
		answer.Request, answer.Body = r, body{from, cancel}
		if r.Context().Err() == nil { // else the handler may have given up without a word, which reads as 200
			return answer, nil
		}
	case <-r.Context().Done():
	}
	return nil, context.Cause(r.Context())
}

// received returns a client's request as a server would see it.
func (t Transport) received(ctx context.Context, r *http.Request) *http.Request {
	if t.Trial {
		ctx = context.WithValue(ctx, trialKey{}, true)
	}
	r = r.Clone(ctx)
	r.RequestURI, r.RemoteAddr = r.URL.RequestURI(), net.JoinHostPort(t.Address, "0")
	r.Proto, r.ProtoMajor, r.ProtoMinor = "HTTP/2.0", 2, 0 // as there, a refused body need not be read
	r.Header.Set(redirect.DeclineHeader, "1")
	if r.Body == nil {
		r.Body = http.NoBody
	}
	if r.Body != http.NoBody && r.ContentLength == 0 {
		r.ContentLength = -1
	}
	return r
}

// body is that of an answer.
type body struct {
	*io.PipeReader
	cancel context.CancelFunc
}

// Close implements io.Closer.
func (b body) Close() error {
	b.cancel()
	return b.PipeReader.Close()
}

// writer is the handler's side of an answer.
type writer struct {
	header http.Header
	body   *io.PipeWriter
	// begun gets the answer once its header is written.
	begun   chan *http.Response
	started bool
}

// serve runs the handler. A panic breaks the body, as it would a connection.
func (w *writer) serve(handler http.Handler, r *http.Request) {
	defer func() {
		if value := recover(); value != nil {
			w.WriteHeader(http.StatusInternalServerError)
			w.body.CloseWithError(fmt.Errorf("%w: %v", io.ErrUnexpectedEOF, value))
		}
	}()
	handler.ServeHTTP(w, r)
	w.WriteHeader(http.StatusOK)
	_ = w.body.Close() // never fails
}

// Header implements http.ResponseWriter.
func (w *writer) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *writer) WriteHeader(status int) {
	if w.started {
		return
	}
	w.started = true
	length, err := strconv.ParseInt(w.header.Get("Content-Length"), 10, 64)
	if err != nil {
		length = -1
	}
	w.begun <- &http.Response{StatusCode: status, Status: fmt.Sprint(status, " ", http.StatusText(status)), Header: w.header.Clone(), ContentLength: length}
}

// Write implements io.Writer.
func (w *writer) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(p)
}

// Flush implements http.Flusher. Nothing is buffered.
func (w *writer) Flush() { w.WriteHeader(http.StatusOK) }
