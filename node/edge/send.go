package edge

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// A client that reads a blob in ranges is not asked about again for rangeGrantLife.
	rangeGrantLife  = time.Minute
	maxRecentGrants = 1000
	// headerDelay is how long the header of a blob waits for the first byte.
	headerDelay = 10 * time.Second
	copyBytes   = 32 << 10
	blobType    = "application/octet-stream"
)

// grantKey is a hash of a request's URL and credentials.
type grantKey [sha256.Size]byte

type recentGrant struct {
	edgewire.Grant
	at time.Time
}

func (x *pull) grantKey() grantKey {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q", x.r.URL.RequestURI(), x.r.Header["Authorization"]))
}

// recentGrant spares the cluster a question for each range: containerd asks for every few MiB of a layer.
func (x *pull) recentGrant() (edgewire.Grant, bool) {
	if x.r.Header.Get("Range") == "" || x.cutOff.Load() {
		return edgewire.Grant{}, false
	}
	recent, found := x.grants.Get(x.grantKey())
	return recent.Grant, found && time.Since(recent.at) < rangeGrantLife
}

func (x *pull) sendGranted(answer *http.Response) error {
	grant, err := x.client.ReadGrant(answer.Header.Get(headers.EdgeGrant))
	if err != nil {
		return fmt.Errorf("%w: check this host's clock, and that no proxy drops the header %s", err, headers.EdgeGrant)
	}
	if grant.Digest != x.reference || grant.Edge != x.client.Self().ID {
		return fmt.Errorf("the grant for blob %s is that of another request: check that no proxy caches the cluster's answers", x.reference)
	}
	if x.r.Header.Get("Range") != "" {
		x.grants.Add(x.grantKey(), recentGrant{grant, time.Now()})
	}
	copyHeaders(x.w.Header(), answer.Header, "Warning", "X-Request-Id")
	return x.sendBlob(grant)
}

// sendBlob sends a blob or one range of it. A request for several gets the whole blob, as RFC 9110 allows.
func (x *pull) sendBlob(grant edgewire.Grant) error {
	header, wanted := x.w.Header(), x.r.Header.Get("Range")
	if condition := x.r.Header.Get("If-Range"); x.r.Method != http.MethodGet || condition != "" && condition != `"`+grant.Digest+`"` {
		wanted = ""
	}
	spans, err := headers.ParseRange(wanted, grant.Size)
	if err != nil {
		header.Set("Content-Range", fmt.Sprintf("bytes */%d", grant.Size))
		x.refuse(http.StatusRequestedRangeNotSatisfiable, "RANGE_INVALID", fmt.Sprintf("the range is not within the blob's %d bytes", grant.Size))
		return nil
	}
	span, status := headers.Span{Length: grant.Size}, http.StatusOK
	if len(spans) == 1 {
		span, status = spans[0], http.StatusPartialContent
	}
	begin := sync.OnceFunc(func() {
		if header.Set("Accept-Ranges", "bytes"); status == http.StatusPartialContent {
			header.Set("Content-Range", span.ContentRange(grant.Size))
		}
		x.describe(grant.Digest, blobType, span.Length)
		x.begin(status)
	})
	if x.r.Method == http.MethodHead || span.Length == 0 {
		begin()
		return nil
	}
	from, err := x.blobs.Open(x.r.Context(), grant, span.Offset, span.Length)
	if err != nil {
		return err
	}
	defer from.Close()
	body := bufio.NewReaderSize(from, copyBytes)
	if err := x.awaitFirstByte(body, begin); err != nil {
		return err
	}
	begin()
	_, err = io.Copy(x, body)
	return err
}

// awaitFirstByte holds the answer back for a while, since clients go to their next host after a refusal, but not always after a
// broken answer. Then it sends the header: the end of a long chain has to wait, and clients are more patient with a body.
func (x *pull) awaitFirstByte(body *bufio.Reader, begin func()) error {
	defer loop.Start(x.r.Context(), func(ctx context.Context) {
		if loop.Sleep(ctx, headerDelay) == nil {
			begin()
			_ = http.NewResponseController(x.w).Flush() // If the client has gone, the request ends.
		}
	})()
	_, err := body.Peek(1)
	return err
}
