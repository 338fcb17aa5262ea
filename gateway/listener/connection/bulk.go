package connection

import (
	"cmp"
	"context"
	"io"
	"net/http"

	"github.com/atollregistry/atoll/consensus/util/share"
)

const (
	// minBulkBytes is the smallest write that is worth corking: two TLS records.
	minBulkBytes = 32 << 10
	// maxCorked bounds the connections of a listener that hold a cork's memory, since clients may stall. The others write
	// record by record.
	maxCorked = 32
)

// connKey is the key of a request's *boundConn in its context.
type connKey struct{}

// WriteBulk writes p to the response w of the request r. Over TLS, the records of a large write reach the kernel together.
//
// That is not done for HTTP/2, where a write may wait for the client to acknowledge the very bytes that are held back.
func WriteBulk(w io.Writer, r *http.Request, p []byte) (int, error) {
	if len(p) < minBulkBytes || r.TLS == nil || r.ProtoMajor != 1 {
		return w.Write(p)
	}
	conn, ok := r.Context().Value(connKey{}).(*boundConn)
	// Requests that a node makes to itself inherit the context, so the connection may be corked already.
	if !ok || !conn.corked.CompareAndSwap(false, true) {
		return w.Write(p)
	}
	defer conn.corked.Store(false)
	select {
	case conn.listener.corked <- struct{}{}:
		defer func() { <-conn.listener.corked }()
	default:
		return w.Write(p)
	}
	conn.out.Hold(len(p))
	n, err := w.Write(p)
	releaseErr := conn.out.Release()
	return n, cmp.Or(err, releaseErr)
}

// SendForParty has the response to the request of ctx count for its party when the node's link is full.
func SendForParty(ctx context.Context) {
	if conn, ok := ctx.Value(connKey{}).(*boundConn); ok {
		conn.paced.SendFor(share.PartyOf(ctx).Name)
	}
}
