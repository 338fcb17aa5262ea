package nodetest

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for mirrors.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /mirrors", "/mirrors", "", operators, ""},
		{"POST /mirrors", "/mirrors", "{}", operators, ""},
		{"GET /mirrors/{name}", "/mirrors/none", "", operators, ""},
		{"PATCH /mirrors/{name}", "/mirrors/none", "{}", operators, ""},
		{"DELETE /mirrors/{name}", "/mirrors/none", "", operators, ""},
		{"POST /mirrors/{name}/run", "/mirrors/none/run", "", operators, ""},
		{"POST /mirrors/{name}/check", "/mirrors/none/check", "", operators, ""},
		{"POST /mirrors/{name}/pause", "/mirrors/none/pause", "", operators, ""},
		{"POST /mirrors/{name}/resume", "/mirrors/none/resume", "", operators, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/mirrors", "/ui/mirrors", "", operators, ""},
		{"POST /ui/mirrors", "/ui/mirrors", "name=west", operators, ""},
		{"GET /ui/mirror", "/ui/mirror?name=none", "", operators, ""},
		{"POST /ui/mirror", "/ui/mirror?name=none", "do=pause", operators, ""},
	}, pageRoles)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return store.PutMirror(ctx, &atoll.PutMirror{Mirror: &atoll.Mirror{
			Name: "west", Url: "https://registry.invalid", Repositories: []string{"**"}, Tags: []string{"*"}, Paused: true,
			User: "ann", PasswordFile: "west", Account: "user:ann", Platforms: []string{"linux/amd64"},
		}})
	})
}
