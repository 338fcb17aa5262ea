package gateway

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/gateway/redirect"
)

// response writes a response. It limits how long the client may take to receive, and records what was written.
type response struct {
	http.ResponseWriter
	control *http.ResponseController
	now     func() time.Time
	request *http.Request
	// idle is how long one write may take.
	idle time.Duration
	// armed is when the write deadline was last moved.
	armed time.Time
	// status is 0 until the header was written.
	status  int
	written uint64
	// transfer is told what was written; nil if the response is not in the node's backlog.
	transfer *redirect.Transfer
	// err is the first write error: the client has gone or stopped reading.
	err error
}

// WriteHeader implements http.ResponseWriter.
func (w *response) WriteHeader(status int) {
	w.arm()
	if w.status == 0 {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements io.Writer.
func (w *response) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	w.arm()
	n, err := connection.WriteBulk(w.ResponseWriter, w.request, p)
	w.written += uint64(n)
	w.transfer.Sent(w.written)
	if err != nil && w.err == nil {
		w.err = err
	}
	return n, err
}

// FlushError is what http.ResponseController flushes by. Flushing sends the header, so the response has started by then.
func (w *response) FlushError() error {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	return w.control.Flush()
}

// minSent is how much of a file a client must take within the idle time.
const minSent = 64 << 10

// sendFile sends a file. On a plain connection the kernel does so without copying.
func (w *response) sendFile(file *io.LimitedReader) (sent int64, err error) {
	to, ok := w.ResponseWriter.(io.ReaderFrom)
	if !ok || w.request.TLS != nil {
		return io.Copy(struct{ io.Writer }{w}, file)
	}
	for size, again := file.N, true; again; {
		w.arm()
		var n int64
		n, err = to.ReadFrom(file)
		sent += n
		// A slow client gets more time, unless bytes were read that it did not get.
		again = errors.Is(err, os.ErrDeadlineExceeded) && n >= minSent && sent == size-file.N
	}
	w.written += uint64(sent)
	w.transfer.Sent(w.written)
	// An error of the disk is not the client's.
	if err != nil && w.err == nil && !blobstore.IsReadError(err) {
		w.err = err
	}
	return sent, err
}

// Unwrap lets http.ResponseController find the connection.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// started reports whether any of the response was written.
func (w *response) started() bool { return w.status != 0 }

// arm moves the connection's write deadline, but not on every write. net/http clears it at the end of the request.
func (w *response) arm() {
	now := w.now()
	if !w.armed.IsZero() && now.Sub(w.armed) < w.idle/8 {
		return
	}
	w.armed = now
	// Connections without deadlines occur only in tests.
	_ = w.control.SetWriteDeadline(now.Add(w.idle))
}
