package connection

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"sync/atomic"
)

// A request with both chunks and a Content-Length has two possible ends, which a proxy can be tricked with, so its connection must
// close after it (RFC 9112 section 6.1). net/http drops the length without a trace. Closing after all chunked requests would
// cost a new connection for each small layer, so a plain connection looks for the length in the bytes that it reads.

const (
	// framingBytes is how much may come from one request to the next. After more, looking costs more than connecting.
	framingBytes = 128 << 10
	// pieceBytes is how much is looked at in one go.
	pieceBytes = 2 << 10

	lengthWord, chunkedWord = "length", "chunked"
	// usualChunked is the only spelling that every proxy is sure to understand.
	usualChunked = "\r\nTransfer-Encoding: chunked\r\n"
	// bareEnd, after the last chunk's size, ends the request for net/http, and begins a trailer for a proxy that wants a carriage return.
	bareEnd = "\r\n\n"
)

// framing knows whether a connection's requests can have only one end. It parses nothing: it counts words wherever they
// stand, so a word in a body or in a later request makes it doubt needlessly. It does not notice chunk extensions, or
// header lines that end in a bare line feed, which a faulty proxy may misread.
type framing struct {
	// doubts counts each lengthWord but those of requests whose length has counted, each unusual chunkedWord, and each bareEnd.
	doubts atomic.Int64
	// sinceRequest counts the bytes since the last request began. Once they exceed framingBytes, skipped is set for good.
	sinceRequest atomic.Int64
	skipped      atomic.Bool
	// request is the one being served. Copies of it don't get its trailer.
	request atomic.Pointer[http.Request]
	// tail is the end of what was read, since a word may span reads.
	tail []byte
}

// read takes the connection's next bytes. Calls must not overlap.
func (f *framing) read(p []byte) {
	if f.skipped.Load() || f.sinceRequest.Add(int64(len(p))) > framingBytes {
		f.skipped.Store(true)
		return
	}
	for piece := range slices.Chunk(p, pieceBytes) {
		var memory [len(usualChunked) + pieceBytes]byte
		text := append(append(memory[:0], f.tail...), piece...)
		before := doubtsIn(f.tail) // text has its copy
		f.tail = append(f.tail[:0], text[max(0, len(text)-len(usualChunked)):]...)
		f.doubts.Add(int64(doubtsIn(text) - before))
	}
}

// doubtsIn counts the words in text, which it overwrites.
func doubtsIn(text []byte) int {
	doubts := bytes.Count(text, []byte(bareEnd)) - bytes.Count(text, []byte(usualChunked))
	for i := range text {
		text[i] |= 'a' - 'A'
	}
	return doubts + bytes.Count(text, []byte(lengthWord)) + bytes.Count(text, []byte(chunkedWord))
}

type framingKey struct{}

// within returns the context for the connection's requests.
func (f *framing) within(ctx context.Context) context.Context {
	return context.WithValue(ctx, framingKey{}, f)
}

// followFraming tells each request's connection of it.
func followFraming(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f, ok := r.Context().Value(framingKey{}).(*framing); ok {
			if len(r.Header["Content-Length"]) > 0 {
				f.doubts.Add(-1)
			}
			f.sinceRequest.Store(0)
			f.request.Store(r)
		}
		next.ServeHTTP(w, r)
	})
}

// MayHideMore reports whether a proxy may take a request to end elsewhere. In HTTP/1.0 net/http drops even the Transfer-Encoding.
func MayHideMore(r *http.Request) bool {
	return r.ProtoMajor == 1 && (r.ProtoMinor == 0 || len(r.TransferEncoding) > 0)
}

// EndedPlainly reports whether such a request had only one end after all. Its body must have been read to the end.
func EndedPlainly(r *http.Request) bool {
	f, ok := r.Context().Value(framingKey{}).(*framing)
	return ok && r.ProtoMinor > 0 && !f.skipped.Load() && f.doubts.Load() == 0 && len(f.request.Load().Trailer) == 0
}
