package nodetest

import (
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for running images.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"PUT /reporters/{name}", "/reporters/none", "{}", operators, "open"},
		{"DELETE /reporters/{name}", "/reporters/none", "", operators, "open"},
		{"GET /reporters", "/reporters", "", users, ""},
		{"GET /running", "/running", "", everybody, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/running", "/ui/running", "", everybody, ""},
		{"POST /ui/running", "/ui/running", "name=none", operators, "open"},
	}, pageRoles)
	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		var list []*atoll.RunningImage
		for i := range 250 { // more than one command takes
			list = append(list, &atoll.RunningImage{Repository: "shop/web", Reference: fmt.Sprint(i), Reporter: "prod", Places: []string{"web"}})
		}
		_, _, err := store.ReportRunning(ctx, nil, &atoll.Reporter{Name: "prod", Account: "robot:prod", ReportedUnixMs: 1}, list)
		return err
	})
}
