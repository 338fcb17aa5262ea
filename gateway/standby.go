package gateway

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/gateway/refusal"
	"github.com/atollregistry/atoll/metadata"
)

// atPrimary refuses a write to a standby before its bytes come, and names the primary.
func (g *gateway) atPrimary(write handler) handler {
	if g.cfg.RequirePrimary == nil {
		return write
	}
	return func(ctx context.Context, x *exchange) error {
		err := g.cfg.RequirePrimary(ctx)
		if err == nil {
			err = write(ctx, x)
		}
		if errors.Is(err, metadata.ErrStandby) {
			return refusal.New(metadata.ErrStandby, err.Error(), nil)
		}
		return err
	}
}
