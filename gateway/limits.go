package gateway

import (
	"context"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// newTransferLimit returns the limit of the setting limits.NAME.
func (g *gateway) newTransferLimit(name string, size int, cause error) *limit.Limiter {
	message := fmt.Sprintf("this node is at its limit of %d %s at once, and first serves the accounts that have fewest: "+
		"try again with fewer at a time, or ask an operator to raise limits.%[2]s", size, name)
	return limit.NewNamed(name, int64(size), g.cfg.LimitWait, refusal.New(cause, message, nil), g.metrics.limit(name))
}

// enterClient waits until the client may run another request. Health checks do not count.
func (g *gateway) enterClient(ctx context.Context, x *exchange) (leave func(), err error) {
	if g.clients == nil || x.isProbe() || isInside(x.r) {
		return func() {}, nil
	}
	leave, err = g.clients.Enter(ctx, x.origin.Client)
	if errors.Is(err, limit.ErrClientBusy) && (!x.body.ended() || x.operation == opUpload) {
		// On 429 clients abandon what they are sending.
		return nil, fmt.Errorf("%w: %w", refusal.ErrUploadsBusy, err)
	}
	return leave, err
}

// checkRate refuses clients that send requests too fast. It counts only requests that are cheap to repeat: none with a
// body, which few clients can repeat, and no step of an upload, whose earlier bytes would be lost. Health checks cost
// less than refusing them.
func (g *gateway) checkRate(x *exchange) error {
	if g.requests == nil || !x.body.ended() || x.operation == opUpload || x.isProbe() || isInside(x.r) {
		return nil
	}
	return g.requests.Take(x.origin.Client, g.now())
}
