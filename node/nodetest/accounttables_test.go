package nodetest

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/metadata"
)

// These are the rows for departures, invitations and the last use of accounts in the tests that cover every route and every bucket.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"POST /departures", "/departures", `{"kind": "robot", "name": "none", "action": "remove", "disable_robots": true}`, managers, ""},
		{"POST /departures", "/departures", `{"kind": "user", "name": "idle", "action": "remove", "dry_run": true}`, operators, ""},
		{"POST /departures", "/departures", `{"kind": "user", "name": "none", "action": "logout"}`, operators, ""},
		{"POST /invitations/accept", "/invitations/accept", `{"invitation": "none", "password": "long enough"}`, everybody, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/departure", "/ui/departure?kind=user&name=idle&do=remove", "", operators, ""},
		{"GET /ui/departure", "/ui/departure?kind=robot&name=none&do=remove", "", managers, ""},
		{"POST /ui/departure", "/ui/departure", "kind=user&name=none&do=remove", operators, ""},
		{"POST /ui/departure", "/ui/departure", "kind=robot&name=none&do=disable&robots=true", managers, ""},
		{"GET /ui/invitation", "/ui/invitation", "", everybody, ""},
		{"POST /ui/invitation", "/ui/invitation", "invitation=none", everybody, ""},
	}, pageRoles)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		store.NoteAccountUse("ci")
		return store.FlushAccountUse(ctx)
	})
}
