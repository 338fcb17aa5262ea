package copies

import (
	"context"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
)

// Register is RegisterGated for a registry without gates.
//
// Deprecated: use Config.Register.
func Register(a *api.API, registry http.Handler) {
	RegisterGated(a, registry, func(context.Context, string, string, string) (string, error) { return "", nil })
}

// RegisterGated adds the routes to the API.
//
// Deprecated: use Config.Register.
func RegisterGated(a *api.API, registry http.Handler, admit Check) {
	Config{Registry: registry, Admit: admit}.Register(a)
}
