package nodetest

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for gates.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /gates", "/gates", "", everybody, ""},
		{"GET /gates/report", "/gates/report", "", everybody, ""},
		{"GET /image/gates", "/image/gates?repository=team/app&reference={digest}", "", pullers, ""},
		{"POST /gates/bans", "/gates/bans", "{}", managers, ""},
		{"POST /gates/exceptions", "/gates/exceptions", "{}", managers, ""},
		{"GET /gates/rulings/{id}/revocation", "/gates/rulings/none/revocation", "", managers, ""},
		{"DELETE /gates/rulings/{id}", "/gates/rulings/none", "", managers, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/gates", "/ui/gates", "", everybody, ""},
		{"POST /ui/gates", "/ui/gates", "do=revoke&id=none", managers, ""},
	}, pageRoles)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		image, err := store.ManifestByTag(ctx, "many", "imported")
		proofs := []*atoll.Proof{{Signer: "release", Revision: 7, PredicateType: "https://spdx.dev/Document"}}
		return errors.Join(err,
			store.Admit(ctx, []*atoll.Admission{{
				Repository: "many", Digest: image.GetDigest(), Proofs: proofs,
				Examinations: []*atoll.Examination{{Found: 2, Fixable: 2, Feed: Digest(nil), Exceptions: []string{"one"}, Statements: proofs}},
			}}),
			store.NoteExemptRead(ctx, &gate.Case{Repository: "many", Digest: image.GetDigest()}, "robot:scanner", true),
			store.PutRuling(metadata.WithAccount(ctx, "user:ann"), &atoll.Ruling{
				Id: "one", Ban: true, Repositories: "**", Digest: Digest(nil), Parts: []string{Digest([]byte("part"))}, Reason: "leaked",
			}))
	})
}
