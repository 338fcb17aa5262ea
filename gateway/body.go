package gateway

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// body reads a request's body. It limits how long the client may be silent, checks the length announced by
// Content-Range, and keeps the first error, since callers may wrap or swallow it. Not safe for concurrent use.
type body struct {
	source  io.Reader
	control *http.ResponseController
	now     func() time.Time
	// idle is the time the client has for each minProgress bytes. patience is what remains of it, progress the bytes
	// received meanwhile.
	idle, patience time.Duration
	progress       int
	// deadline is when the whole body must have arrived; zero for no deadline.
	deadline time.Time
	// announced says that exactly expected more bytes must arrive.
	announced bool
	expected  uint64
	// awaited says that the client waits for "100 Continue", which net/http sends at the first read.
	awaited  bool
	received uint64
	err      error
}

// minProgress is how many bytes must arrive within the idle time, unless fewer remain. Otherwise a client that sends a
// byte now and then would hold its slot for ever. By default that is 270 bytes/s.
const minProgress = 16 << 10

func newBody(r *http.Request, control *http.ResponseController, idle time.Duration, now func() time.Time) *body {
	b := &body{
		source: r.Body, control: control, idle: idle, patience: idle, now: now,
		awaited: strings.EqualFold(r.Header.Get("Expect"), "100-continue"),
	}
	if r.Body == nil || r.Body == http.NoBody || r.ContentLength == 0 {
		b.source, b.err = http.NoBody, io.EOF
		return b
	}
	// net/http reads part of an unwanted body before it sends the response. Bound that, and leave time for the
	// response, which may take idle as well.
	_ = control.SetReadDeadline(now().Add(idle / 2))
	return b
}

// announce makes the body fail with ErrSizeInvalid unless it has exactly this many bytes.
func (b *body) announce(bytes uint64) { b.announced, b.expected = true, bytes }

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	b.awaited = false
	began := b.now()
	b.arm(began)
	n, err := b.source.Read(p)
	b.disarm(err)
	b.spend(n, began)
	b.received += uint64(n)
	if b.announced {
		if uint64(n) > b.expected {
			n, err = int(b.expected), refusal.New(refusal.ErrSizeInvalid, "the body is longer than its Content-Range", nil)
		} else if errors.Is(err, io.EOF) && uint64(n) < b.expected {
			err = refusal.New(refusal.ErrSizeInvalid, "the body is shorter than its Content-Range", nil)
		}
		b.expected -= uint64(n)
	}
	if err != nil {
		b.err = bodyError(err)
		return n, b.err
	}
	return n, nil
}

// bodyError maps errors of reading the body to the gateway's own.
func bodyError(err error) error {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, refusal.ErrSizeInvalid):
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("read request body: %w: %w", refusal.ErrBodySlow, err)
	default:
		return fmt.Errorf("read request body: %w: %w", refusal.ErrBodyBroken, err)
	}
}

// arm sets the deadline of a read.
func (b *body) arm(now time.Time) {
	deadline := now.Add(b.patience)
	if !b.deadline.IsZero() && b.deadline.Before(deadline) {
		deadline = b.deadline
	}
	// Connections without deadlines occur only in tests.
	_ = b.control.SetReadDeadline(deadline)
}

// disarm removes the deadline after a read. Between reads the server is the slow side, and HTTP/2 would fail the stream
// for that. net/http removes it itself at the end of the body.
func (b *body) disarm(err error) {
	if err == nil {
		_ = b.control.SetReadDeadline(time.Time{})
	}
}

// spend deducts the time a read took from the client's patience, or renews it. Time between reads is the server's.
func (b *body) spend(n int, began time.Time) {
	if b.progress += n; b.progress >= minProgress {
		b.progress, b.patience = 0, b.idle
		return
	}
	b.patience -= b.now().Sub(began)
}

// ended reports whether the client has sent everything.
func (b *body) ended() bool { return errors.Is(b.err, io.EOF) }

// failed returns why reading the body failed; nil if it has not.
func (b *body) failed() error {
	if b.ended() {
		return nil
	}
	return b.err
}

// Limits on what is read after a refusal, see drain.
const (
	drainBytes = 4 << 20
	drainTime  = 2 * time.Second
)

// drain reads on for a while after the response was sent. Otherwise a client that is still sending might see a reset
// connection instead of the response.
func (b *body) drain() {
	if b.ended() || b.awaited || errors.Is(b.err, refusal.ErrBodySlow) || errors.Is(b.err, refusal.ErrBodyBroken) {
		return
	}
	_ = b.control.SetReadDeadline(b.now().Add(drainTime))
	// The connection is closed in any case.
	n, _ := io.CopyN(io.Discard, b.source, drainBytes)
	b.received += uint64(n)
}
