package nodetest

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for hijacks and air gaps.

func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /waiting", "/waiting", "", everybody, ""},
		{"GET /withdrawn", "/withdrawn", "", everybody, ""},
		{"GET /layers/held", "/layers/held", "", everybody, ""},
		{"GET /image/trace", "/image/trace?image=team/app@{digest}", "", pullers, ""},
		{"GET /repository/export-notice", "/repository/export-notice?repository=team/app", "", pullers, ""},
		{"POST /repository/imports", "/repository/imports?repository=team/app", `{"time":"2026-01-01T00:00:00Z","dry_run":true}`, pushers, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{{"GET /ui/waiting", "/ui/waiting", "", everybody, ""}}, pageRoles) // The logout must stay the last row.

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return store.NoteSightings(ctx, &atoll.NoteSightings{Put: []*atoll.Sighting{
			{Repository: "hub/app", Reference: "v1", Source: "upstream:hub", SeenUnixMs: 1, Digests: []string{Digest(nil)}},
			{Repository: "hub/app", Reference: Digest(nil), Source: "upstream:hub", SeenUnixMs: 1, Served: true, WithdrawnUnixMs: 2},
		}})
	})
}
