package gateway

import (
	"context"

	"github.com/atollregistry/atoll/gateway/oci/headers"
)

// isAboutSourceUse reports whether a request is about how an imported image was used at its source.
func (g *gateway) isAboutSourceUse(x *exchange) bool {
	return x.r.Header.Get(headers.Used) != ""
}

// tellSourceUse tells an import which times of a manifest it has brought already.
func (g *gateway) tellSourceUse(ctx context.Context, x *exchange, digest string) error {
	if !g.isAboutSourceUse(x) {
		return nil
	}
	use, err := g.metadata.SourceUse(ctx, x.repository, digest)
	if err == nil {
		headers.SetUsed(x.w.Header(), use)
	}
	return err
}
