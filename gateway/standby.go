package gateway

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
)

// atPrimary refuses a write to a standby or a frozen cluster before its bytes come, and names the primary or the reason.
func (g *gateway) atPrimary(write handler) handler {
	if g.cfg.RequirePrimary == nil {
		return write
	}
	return func(ctx context.Context, x *exchange) error {
		err := g.cfg.RequirePrimary(ctx)
		if err == nil {
			err = write(ctx, x)
		}
		for _, cause := range []error{metadata.ErrStandby, metadata.ErrFrozen} {
			if errors.Is(err, cause) {
				return refusal.New(cause, err.Error(), nil)
			}
		}
		return err
	}
}
