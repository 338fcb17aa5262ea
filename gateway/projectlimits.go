package gateway

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/push"
	"github.com/atollregistry/atoll/gateway/push/budget"
)

// ProjectLimits bounds what a team's pushes can take from others. *metadata.Store is one.
type ProjectLimits interface {
	budget.Records
	AwaitChanges(ctx context.Context, repository string, changes int) error
}

// Room says how many bytes of blobs can still be pushed. *blobstore.Store is one.
type Room budget.Room

// isLimited leaves out restores, imports and mirrors, which operators have asked for.
func (g *gateway) isLimited(x *exchange) bool {
	return g.cfg.ProjectLimits != nil && !isOperator(x.r) && !inprocess.IsTrial(x.r)
}

// paced holds back the requests of a project that makes too many changes, before their bodies are read. A blob is one change, and
// a manifest one for each of its tags.
func (g *gateway) paced(handle handler) handler {
	return func(ctx context.Context, x *exchange) error {
		if g.isLimited(x) {
			changes := min(max(1, len(x.query["tag"])), maxTagsAtOnce)
			if err := g.cfg.ProjectLimits.AwaitChanges(ctx, x.repository, changes); err != nil {
				return err
			}
		}
		return handle(ctx, x)
	}
}

// receiveWithinBudget appends the request's body to the push, and cancels an upload that is over its budget.
func (g *gateway) receiveWithinBudget(ctx context.Context, x *exchange, p *push.Push) error {
	if !g.isLimited(x) {
		return g.pushes.Receive(ctx, p, x.body)
	}
	size := p.Progress.Size
	for _, hash := range p.Progress.Hashes { // The blob may begin where the client has begun again: see repeat.go.
		size = min(size, p.Progress.Size-hash.GetFrom())
	}
	announced := max(0, x.r.ContentLength-int64(x.body.received))
	meter := g.budget.Meter(ctx, p.Repository, size, uint64(announced), x.body)
	defer meter.Close()
	p.Recorded = meter.Recorded
	err := g.pushes.Receive(ctx, p, meter)
	if errors.Is(err, budget.ErrExceeded) {
		g.pushes.Abandon(ctx, p.Repository, p.UploadID, p.Owner)
	}
	return err
}
