package nodetest

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// The rows for packages in the tests that cover every route and every bucket.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /image/packages", "/image/packages?repository=team/app&reference={digest}", "", pullers, ""},
		{"GET /image/sbom", "/image/sbom?repository=team/app&reference={digest}&format=spdx", "", pullers, ""},
		{"GET /find/package", "/find/package?package=openssl", "", everybody, ""},
		{"GET /inventory", "/inventory", "", operators, ""},
		{"GET /inventory/unexamined", "/inventory/unexamined", "", operators, ""},
		{"POST /inventory/retry", "/inventory/retry", "{}", operators, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/packages", "/ui/packages?repository=team/app&reference={digest}", "", pullers, ""},
		{"GET /ui/find", "/ui/find?package=openssl", "", everybody, ""},
		{"GET /ui/inventory", "/ui/inventory", "", operators, ""},
		{"POST /ui/inventory", "/ui/inventory", "layer=", operators, ""},
	}, pageRoles)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		if err := store.ChangeSettings(ctx, func(s *atoll.Settings) { s.Inventory = new(true) }); err != nil {
			return err
		}
		return store.QueueOldLayers(ctx)
	})
}
