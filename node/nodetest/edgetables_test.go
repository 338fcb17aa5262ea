package nodetest

import (
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for edges.
func init() {
	const route, none, image = " /edge-groups/{group}", "/edge-groups/NONE", "?repository=app&reference=one"
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /edges", "/edges", "", operators, ""},
		{"GET /edge-groups", "/edge-groups", "", operators, ""},
		{"GET" + route, none, "", operators, ""},
		{"PATCH" + route, none, "{}", operators, ""},
		{"DELETE" + route, none, "", operators, ""},
		{"DELETE" + route + "/edges/{name}", none + "/edges/host", "", operators, ""},
		{"POST" + route + "/rotate", none + "/rotate", "", operators, ""},
		{"POST" + route + "/tokens", none + "/tokens", "{}", operators, ""},
		{"DELETE" + route + "/tokens/{id}", none + "/tokens/1", "", operators, ""},
		{"GET" + route + "/warm", none + "/warm", "", operators, ""},
		{"POST" + route + "/warm", none + "/warm", `{"repository":"app","reference":"one"}`, operators, ""},
		{"DELETE" + route + "/warm", none + "/warm" + image, "", operators, ""},
		{"GET" + route + "/progress", none + "/progress" + image, "", operators, ""},
		{"PUT" + route + "/rules", none + "/rules", `{"repositories":"app"}`, operators, ""},
		{"DELETE" + route + "/rules", none + "/rules?repositories=app", "", operators, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{ // The logout must stay the last row.
		{"GET /ui/edges", "/ui/edges", "", operators, ""},
		{"POST /ui/edges", "/ui/edges", "do=remove-group&group=none", operators, ""},
	}, pageRoles)

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		return store.EditEdgeGroup(ctx, "gpu", func(group *atoll.EdgeGroup) error {
			group.Open, group.Rules = []string{"models/**"}, []*atoll.WarmRule{{Repositories: "models/**", Tags: "*", Newest: 1}}
			metadata.AddEdgeToken(group, "operator", time.Now(), time.Hour)
			metadata.AddEdgeRemoval(group, "stolen", 1, time.Now())
			store.RotateEdgeKey(group)
			return nil
		})
	})
}
