package contents

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
)

// Inventory knows the packages of images.
type Inventory interface {
	// On reports whether the cluster reads layers.
	On() bool
	// Of returns the packages of one platform's manifest.
	Of(ctx context.Context, repository, digest string) (*packages.Contents, error)
}

// comparePackages adds the changed packages to each platform of a difference.
func (c *Contents) comparePackages(ctx context.Context, d *Difference) error {
	if c.inventory == nil || !c.inventory.On() {
		return nil
	}
	for i := range d.Platforms {
		platform := &d.Platforms[i]
		from, err := c.inventory.Of(ctx, d.From.Repository, platform.From)
		var to *packages.Contents
		if err == nil {
			to, err = c.inventory.Of(ctx, d.To.Repository, platform.To)
		}
		switch {
		case errors.Is(err, metadata.ErrManifestUnknown): // An index may list what the repository lacks.
		case err != nil:
			return err
		case len(from.Layers) > 0 && len(to.Layers) > 0:
			platform.Packages = packages.Compare(from, to)
		}
	}
	return nil
}
