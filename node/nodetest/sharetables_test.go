package nodetest

import (
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /uploads", "/uploads", "", managers, ""},
		{"DELETE /uploads", "/uploads?repository=team/none", "", managers, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/uploads", "/ui/uploads", "", managers, ""},
		{"POST /ui/uploads", "/ui/uploads", "repository=team/none", managers, ""},
	}, pageRoles)
	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return store.ChangeSettings(ctx, func(s *atoll.Settings) {
			for _, limit := range metadata.ProjectLimits() {
				*limit.In(s) = &atoll.ProjectLimit{Each: 5000, Projects: map[string]uint64{"ci": 0}}
			}
		})
	}, func(ctx context.Context, store *metadata.Store) error {
		now := time.Now().UnixMilli()
		eviction := &atoll.Change{Serial: 1, Action: atoll.ChangeAction_CHANGE_ACTION_COLLECTED, Project: "ci", TimeUnixMs: now, EvictedUntilUnixMs: now}
		return store.Import(ctx, &atoll.Import{Changes: []*atoll.Change{eviction}})
	})
}
