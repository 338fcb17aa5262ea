package contents

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/audit"
	"github.com/atollregistry/atoll/metadata"
)

// Register adds the routes to the API.
//
// Deprecated: use RoutesConfig.Register.
func Register(a *api.API, store *metadata.Store, blobs Blobs, log *audit.AuditLog) {
	RoutesConfig{Store: store, Blobs: blobs, Log: log}.Register(a)
}

// RegisterAdmitting is Register with all fields of RoutesConfig.
//
// Deprecated: use RoutesConfig.Register.
func RegisterAdmitting(a *api.API, store *metadata.Store, blobs Blobs, log *audit.AuditLog, admit Admit, verifier Verifier, inventory Inventory, gates Gates) {
	RoutesConfig{Store: store, Blobs: blobs, Log: log, Admit: admit, Verifier: verifier, Inventory: inventory, Gates: gates}.Register(a)
}

// OfTag names the tag that a request is about.
//
// Deprecated: each route has an input type of its own.
type OfTag struct {
	InRepository
	Tag string `query:"tag" required:"true" maxLength:"128" doc:"The tag's name."`
}

// OfImage names the image that a request is about.
//
// Deprecated: each route has an input type of its own.
type OfImage struct {
	InRepository
	Reference string `query:"reference" required:"true" maxLength:"255" doc:"A tag or a digest." example:"latest"`
}
