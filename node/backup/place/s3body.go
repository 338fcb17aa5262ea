package place

import (
	"errors"
	"io"
	"net/http"
	"sync"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// net/http may go on reading a request's body after the server has answered or hung up. But the S3 library rewinds the body for its next
// try, and the next part is read into the same memory.

var errRequestOver = errors.New("the request is over")

// bodyGuard is an http.RoundTripper that leaves a request's body alone once the request has failed, or its answer is closed.
type bodyGuard struct {
	next     http.RoundTripper
	watchdog *flow.Watchdog
}

// RoundTrip implements http.RoundTripper.
func (g bodyGuard) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return g.next.RoundTrip(r)
	}
	body, guarded := &guardedBody{ReadCloser: r.Body, left: r.ContentLength, watchdog: g.watchdog}, *r
	guarded.Body = body
	response, err := g.next.RoundTrip(&guarded)
	if err != nil {
		body.end()
		return nil, err
	}
	response.Body = endingAnswer{response.Body, body}
	return response, nil
}

type guardedBody struct {
	io.ReadCloser
	watchdog *flow.Watchdog
	mu       sync.Mutex
	left     int64
	over     bool
}

func (b *guardedBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.over && b.left == 0: // net/http reads once more after the last byte.
		return 0, io.EOF
	case b.over:
		return 0, errRequestOver
	}
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	b.watchdog.NoteProgress() // On a slow link, one part takes minutes.
	return n, err
}

// end waits for a read that is under way. Bodies are in memory, so that is short.
func (b *guardedBody) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.over = true
}

type endingAnswer struct {
	io.ReadCloser
	request *guardedBody
}

func (a endingAnswer) Close() error {
	defer a.request.end()
	return a.ReadCloser.Close()
}
