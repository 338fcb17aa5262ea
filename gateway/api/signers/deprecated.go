package signers

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
)

// Register adds the routes to the API.
//
// Deprecated: use Config.Register.
func Register(a *api.API, store *metadata.Store, describe Describe, trail Trail) {
	Config{Store: store, Describe: describe, Trail: trail}.Register(a)
}
