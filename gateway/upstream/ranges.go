package upstream

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// Lazy pullers read a few ranges of a layer, and can't wait until all of it is verified. A range comes from the spool if the transfer
// has got that far. Otherwise the client's node asks the upstream for it, and passes it on without storing it.

const (
	// headStart is how long a new transfer runs before the upstream is asked for ranges. Small blobs arrive in that time.
	headStart = time.Second
	// maxRanges bounds the ranges that a node reads from upstreams at once. Others wait for a place, or for their transfer.
	maxRanges = 64
	// Ranges of more than smallRangeBytes are fetched until they add up to their blob's size. Otherwise each client that downloads a
	// layer in parallel chunks would get its own copy from the upstream.
	smallRangeBytes = 4 << 20
	// rangeTries is how often a range is asked for, and rangePause the first pause in between.
	rangeTries, rangePause = 3, 200 * time.Millisecond
)

// partial reads ranges of a blob that is arriving, for one request.
type partial struct {
	u        *Upstreams
	transfer *transfer
	size     uint64
}

// leavesOut reports whether the answer to a Range header lacks any byte of a blob.
func leavesOut(ranges string, size uint64) bool {
	spans, err := headers.ParseRange(ranges, size)
	if err != nil || len(spans) == 0 || headers.Overlap(spans) {
		return false
	}
	var sum uint64
	for _, span := range spans {
		sum += span.Length
	}
	return sum < size
}

// sizeOf returns the size of a transfer's blob. If the transfer is slow to open or has no room, an upstream that serves ranges tells it.
func (u *Upstreams) sizeOf(ctx context.Context, t *transfer) (uint64, error) {
	early, cancel := context.WithDeadline(ctx, t.began.Add(headStart))
	defer cancel()
	if err := t.awaitOpen(early); errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errNoRoom) {
		if size := u.probeSize(ctx, t); size > 0 {
			return uint64(size), nil
		}
	}
	if err := t.awaitOpen(ctx); err != nil {
		return 0, err
	}
	return t.size, nil
}

// probeSize asks for a blob's first byte. It returns no positive size if that fails, or if the transfer is quicker.
func (u *Upstreams) probeSize(ctx context.Context, t *transfer) (size int64) {
	ctx, stop := t.untilWritten(ctx, 1)
	defer stop()
	_, _ = u.fetchRange(ctx, io.Discard, t, headers.Span{Length: 1}, func(told int64) bool { // The transfer has the error to report.
		size = told
		return true
	})
	return size
}

// open returns a range that ends without waiting for the rest of the blob.
func (p partial) open(ctx context.Context, span headers.Span) io.ReadCloser {
	r, w := io.Pipe()
	stop := loop.Start(ctx, func(ctx context.Context) { w.CloseWithError(p.send(ctx, w, span)) })
	return rangeReader{r, stop}
}

type rangeReader struct {
	*io.PipeReader
	stop func()
}

func (r rangeReader) Close() error {
	defer r.stop()
	return r.PipeReader.Close()
}

// send takes from the spool whatever the upstream has not sent ahead.
func (p partial) send(ctx context.Context, w io.Writer, span headers.Span) error {
	rest, aheadErr := p.sendAhead(ctx, w, span)
	if rest.Length == 0 {
		return nil
	}
	switch err := p.transfer.awaitOpen(ctx); {
	case errors.Is(err, errNoRoom) && aheadErr != nil:
		return aheadErr
	case err != nil:
		return err
	case p.transfer.size != p.size:
		return fail(0, "it has given two sizes for the blob")
	}
	body, err := p.transfer.read(ctx, rest.Offset, rest.Length)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // only read
	body.held = 0
	_, err = io.Copy(w, body)
	return err
}

// sendAhead sends a range from the upstream, until the transfer has all of it or is well into it. It returns what is left.
func (p partial) sendAhead(ctx context.Context, w io.Writer, span headers.Span) (_ headers.Span, err error) {
	t := p.transfer
	enough := span.Offset + min(span.Length, smallRangeBytes)
	early, cancel := context.WithDeadline(ctx, t.began.Add(headStart))
	defer cancel()
	if t.awaitWritten(early, enough) {
		return span, nil
	}
	if span.Length > smallRangeBytes && t.now().err == nil && t.aheadBytes.Add(span.Length) > p.size {
		return span, nil
	}
	ctx, stop := t.untilWritten(ctx, enough)
	defer stop()
	fits := func(size int64) bool { return size < 0 || uint64(size) == p.size }
	for try := 1; ; try++ {
		var sent uint64
		sent, err = p.u.fetchRange(ctx, w, t, span, fits)
		span = headers.Span{Offset: span.Offset + sent, Length: span.Length - sent}
		if err == nil || try == rangeTries || t.noRanges.Load() || loop.Sleep(ctx, time.Duration(try)*rangePause) != nil {
			return span, err
		}
	}
}

// fetchRange copies a range from the upstream, if the size that it gives for the blob fits. The upstream's health is left to the
// transfer: a range that has arrived must not hide that the blob is corrupt.
func (u *Upstreams) fetchRange(ctx context.Context, w io.Writer, t *transfer, span headers.Span, fits func(size int64) bool) (uint64, error) {
	if t.noRanges.Load() {
		return 0, fail(0, outbound.ErrNoRanges.Error())
	}
	place, err := u.rangePlaces.Acquire(ctx, 1)
	if err != nil {
		return 0, err
	}
	defer place.Release()
	s, err := u.sourceOf(t.repository)
	if err != nil {
		return 0, err
	}
	if err := s.checkLimit(); err != nil {
		return 0, err
	}
	body, size, err := s.client.BlobRange(ctx, s.remoteName(t.repository), t.digest, span.Offset, span.Length)
	if err == nil && !fits(size) {
		_ = body.Close()
		err = outbound.ErrNoRanges
	}
	if errors.Is(err, outbound.ErrNoRanges) {
		t.noRanges.Store(true)
	}
	if ctx.Err() == nil {
		u.metrics.requests.WithLabelValues(s.GetName(), "range", judge(err)).Inc()
	}
	if err != nil {
		return 0, fail(outbound.Status(err), outbound.Explain(err))
	}
	defer body.Close()
	sent, err := io.CopyN(w, body, int64(span.Length))
	u.metrics.bytes.WithLabelValues(s.GetName()).Add(float64(sent))
	if err != nil {
		return uint64(sent), fail(0, outbound.Explain(err))
	}
	return span.Length, nil
}
