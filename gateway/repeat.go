package gateway

import (
	"context"
	"net/http"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/push"
)

// A client that got no response to a PATCH sends it again. By then all of the chunk may be on record, or its full
// extents, and must not count twice. Content-Range would say where a chunk belongs, but most clients send none. So the
// query of each Location has the upload's size at that time:
//
//   - At an offset above 0, the request's bytes begin there. Those that the upload has already are skipped.
//   - The first Location has offset 0, and some clients send every chunk there. A second PATCH to it can be the next
//     chunk, or everything from the beginning. It is appended, and a second SHA-256 starts with it
//     (proto.HashState.from). The final digest decides: if it matches the bytes since then, the earlier ones are
//     dropped (proto.CommitBlob.skipped_bytes).
//
// Only the upload's record says what the upload has, so any node can continue. An old or forged Location changes
// nothing: the blob has the client's digest or is not created. At most one second hash is kept, that of the last PATCH
// to the first Location, and an extent begins where it does: merging extents across that byte drops it.
//
// These fail with DIGEST_INVALID in the end, and the client starts over: a repeated chunk with other bytes than before;
// one sent to the first Location that is not the first chunk; one repeated there in the PUT. If the first try is still
// being recorded when the second arrives, the second succeeds if the bytes are equal, and gets 416 if the first was
// recorded in part.

// offsetParameter is the query parameter of a Location with the upload's size.
const offsetParameter = "offset"

// placeChunk checks where in the upload the request's body begins, and skips bytes that the client sends again.
func (g *gateway) placeChunk(ctx context.Context, x *exchange, p *push.Push) error {
	size := p.Progress.Size
	if err := x.checkChunk(size); err != nil {
		return err
	}
	if x.r.Header.Get("Content-Range") != "" || x.body.ended() {
		return nil
	}
	from, ok := headers.ParseBytes(x.query.Get(offsetParameter))
	if !ok {
		from = 0 // harmless: the digest decides
	}
	switch {
	case from > size:
		return x.outOfOrder(size)
	case from == size: // the next chunk
		return nil
	case from > 0: // a chunk that the upload has already, in whole or in part
		return g.pushes.Skip(ctx, p, x.body, size-from)
	case x.r.Method == http.MethodPatch: // the first Location again: the next chunk, or everything anew
		return p.RestartHash()
	}
	return nil
}
