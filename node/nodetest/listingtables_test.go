package nodetest

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// Two tests cover every route and every bucket, and fail for one that they don't know. These are their rows for lists and descriptions.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /repository/readme", "/repository/readme?repository=team/app", "", pullers, ""},
		{"PATCH /repository", "/repository?repository=team/app", `{"description":"An app"}`, pushers, ""},
	}...)
	pageRoles = slices.Concat([]roleRequest{{"GET /ui/repositories", "/ui/repositories", "", everybody, ""}}, pageRoles) // The logout must stay the last row.

	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		content := []byte(`{"schemaVersion":2,"manifests":[],"annotations":{"about":"descriptions"}}`)
		// This is the record that a push makes: only those of referrers have annotations.
		index := &atoll.Manifest{Digest: Digest(content), MediaType: "application/vnd.oci.image.index.v1+json", Size: uint64(len(content)), Content: content}
		return errors.Join(
			store.DescribeRepository(ctx, "many", new("Many tags"), new("# Many")),
			store.PutManifest(ctx, &atoll.PutManifest{Repository: "described", Manifest: index, Tags: []string{"1"}}),
			store.DescribeRepository(ctx, "described", new("Gone"), new("# Gone")), store.DeleteRepository(ctx, "described"))
	})
}
