package gateway

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents/v1search"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// actionSearch is what docker asks for in the catalog's scope when it searches with a refresh token. It gets the catalog.
const actionSearch = "search"

// search answers docker search.
func (g *gateway) search(ctx context.Context, x *exchange) error {
	if g.cfg.API == nil {
		return refusal.ErrRouteUnknown
	}
	err := v1search.Answer(x.w, x.r.WithContext(api.WithCaller(ctx, x.who, g.clientOf(x))), g.cfg.API)
	if err != nil {
		return refuseBeside(x, err)
	}
	return nil
}

// searchesAnonymously reports whether a search without credentials is answered. docker sends those that it has at once, and marks
// its request with this header. podman sends none, and turns to the catalog with its login only if it is refused: an answer would
// keep its users from their private repositories.
func (x *exchange) searchesAnonymously() bool {
	return x.operation == opSearch && x.r.Header.Get("X-Docker-Token") == "true"
}
