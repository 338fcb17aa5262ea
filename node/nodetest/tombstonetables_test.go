package nodetest

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for tombstones.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /tombstones", "/tombstones", "", operators, ""},
		{"DELETE /tombstones", "/tombstones?name=user:none", "", operators, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/tombstones", "/ui/tombstones", "", operators, ""},
		{"POST /ui/tombstones", "/ui/tombstones", "name=user:none", operators, ""},
	}, pageRoles)
	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		leaver := &atoll.Account{Name: "leaver", Kind: atoll.AccountKind_ACCOUNT_KIND_USER}
		return errors.Join(store.PutAccount(ctx, leaver, nil), store.DeleteAccount(ctx, leaver.GetName()))
	})
}
