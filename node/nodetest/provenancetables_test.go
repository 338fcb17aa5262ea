package nodetest

import (
	"context"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// These are the rows of TestRoles and TestEveryBucketIsRestored for what a move from another site relies on.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /configuration/sources", "/configuration/sources", "", operators, ""},
		{"GET /manifests", "/manifests?repository=team/app", "", pullers, ""},
	}...)
	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return store.PutProvenance(ctx, []*atoll.Provenance{{Source: "harbor.test", Section: "users", Name: "lea", Parts: []string{"*"}}})
	})
}
