package outbound

import (
	"cmp"
	"context"
	"io"
	"net/http"

	"golang.org/x/time/rate"
)

// limitedReadBytes is the most that is read at once under a limit.
const limitedReadBytes = 32 << 10

// Bandwidth bounds the bytes a second that some bodies carry together. nil bounds nothing.
type Bandwidth struct{ bytes *rate.Limiter }

// NewBandwidth returns a bound; 0 is none.
func NewBandwidth(bytesPerSecond uint64) *Bandwidth {
	b := &Bandwidth{rate.NewLimiter(rate.Inf, limitedReadBytes)}
	b.Set(bytesPerSecond)
	return b
}

// Set changes the bound, also for the bodies that are being read.
func (b *Bandwidth) Set(bytesPerSecond uint64) {
	b.bytes.SetBurst(int(max(limitedReadBytes, bytesPerSecond/20)))
	b.bytes.SetLimit(cmp.Or(rate.Limit(bytesPerSecond), rate.Inf))
}

// Limit returns a body whose reads wait for their share.
func (b *Bandwidth) Limit(ctx context.Context, body io.ReadCloser) io.ReadCloser {
	if b == nil || body == nil || body == http.NoBody {
		return body
	}
	return limitedBody{body, ctx, b.bytes}
}

type limitedBody struct {
	io.ReadCloser
	ctx   context.Context
	bytes *rate.Limiter
}

func (b limitedBody) Read(p []byte) (int, error) {
	if b.bytes.Limit() == rate.Inf {
		return b.ReadCloser.Read(p)
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), limitedReadBytes)])
	return n, cmp.Or(b.bytes.WaitN(b.ctx, n), err) // Bytes that came with an error count too.
}
