package nodetest

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for standbys.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /standby", "/standby", "", operators, ""},
		{"GET /standby/mark", "/standby/mark", "", operators, ""},
		{"POST /standby/tokens", "/standby/tokens", "{}", operators, ""},
		{"DELETE /standby/tokens/{name}", "/standby/tokens/none", "", operators, ""},
		{"POST /standby/follow/warnings", "/standby/follow/warnings", "{}", operators, ""},
		{"POST /standby/follow", "/standby/follow", "{}", operators, ""},
		{"POST /standby/promote", "/standby/promote", "{}", operators, ""},
		{"POST /standby/rescue", "/standby/rescue", "{}", operators, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/standbys", "/ui/standbys", "", operators, ""},
		{"POST /ui/standbys", "/ui/standbys", "do=remove&name=none", operators, ""},
	}, pageRoles)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return errors.Join(
			store.PutSite(ctx, &atoll.PutSite{Site: &atoll.Site{Family: store.Family()}}),
			store.PutStranded(ctx, &atoll.PutStranded{SiteRevision: store.LocalSite().GetRevision(), Records: []*atoll.StrandedRecord{
				{Key: &atoll.FollowedKey{Kind: "tags", Key: []byte("far\x00late")}, Digest: "sha256:late", Keeps: []string{"sha256:late"}, Reported: true},
			}}),
			store.PutStandbyToken(ctx, &atoll.StandbyToken{Name: "far", Sha256: make([]byte, sha256.Size)}),
			store.PutStandbyReport(ctx, &atoll.StandbyReport{Name: "other", Token: "far"}))
	})
}
