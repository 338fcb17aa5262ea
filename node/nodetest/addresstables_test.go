package nodetest

import (
	"context"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for floating addresses.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /addresses", "/addresses", "", operators, ""},
		{"POST /addresses", "/addresses", "{}", operators, ""},
		{"DELETE /addresses/{address}", "/addresses/192.0.2.11", "", operators, ""},
	}...)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return store.PutFloatingAddresses(ctx, &atoll.FloatingAddresses{Addresses: []*atoll.FloatingAddress{{Address: "192.0.2.11"}}})
	})
}
