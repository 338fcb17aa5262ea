package nodetest

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for signers.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /signers", "/signers", "", users, ""},
		{"GET /signers/{name}", "/signers/none", "", users, ""},
		{"POST /signers", "/signers", "{}", operators, ""},
		{"PATCH /signers/{name}", "/signers/none", "{}", operators, ""},
		{"GET /signers/{name}/removal", "/signers/none/removal", "", operators, ""},
		{"DELETE /signers/{name}", "/signers/none", "", operators, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/signers", "/ui/signers", "", users, ""},
		{"POST /ui/signers", "/ui/signers", "do=remove&name=none", operators, ""},
	}, pageRoles)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return store.PutSigner(ctx, &atoll.Signer{Name: "release", Key: signtest.NewKey().PEM, Repositories: []string{"prod/**"}}, 0)
	})
}
