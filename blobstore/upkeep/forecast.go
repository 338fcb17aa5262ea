package upkeep

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/blobstore/layout"
)

// CheckDrain checks whether the other nodes could take a node's shards, and new blobs after that. It plans the move of
// each shard with the space that the nodes have now. It fails with ErrInsufficientNodes or ErrNoSpace if they could
// not, or with the catalog's error.
func CheckDrain(ctx context.Context, rules layout.Rules, nodes []layout.NodeInfo, catalog Catalog, nodeID string) error {
	for i := range nodes {
		nodes[i].Draining = nodes[i].Draining || nodes[i].ID == nodeID
	}
	v := layout.NewSurvey(rules, nodes)
	// Even if there is nothing to move, pushes need as many nodes as the smallest layout has shards.
	if _, err := v.LayoutNow(layout.Layout{Size: 1}); err != nil {
		return err
	}
	var after []byte
	for {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("plan the drain of node %s: %w", nodeID, err)
		}
		extents, err := catalog.ExtentsOn(nodeID, after, scanPage)
		if err != nil {
			return fmt.Errorf("list extents: %w", err)
		}
		for _, extent := range extents {
			if err := v.Book(extent); err != nil {
				return err
			}
			after = extent.GetId()
		}
		if len(extents) < scanPage {
			return nil
		}
	}
}
