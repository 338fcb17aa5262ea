package blobstore

import (
	"errors"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

func TestCheckDrain(t *testing.T) {
	c := startCluster(t, 3, nil)
	leaving := c.nodes[1]
	check := func() error { return c.nodes[0].store.CheckDrain(t.Context(), leaving.id) }
	for i := range 510 { // more than a page
		c.Put(&proto.Extent{
			Id: []byte{byte(i), byte(i >> 8), 15: 0}, Size: 10, Layout: &proto.Layout{DataShards: 1, ParityShards: 1, CellBytes: 4096},
			Holders: []string{leaving.id, c.nodes[0].id},
		})
	}
	if err := check(); err != nil {
		t.Errorf("with two other nodes: %v", err)
	}
	c.nodes[2].mu.Lock()
	c.nodes[2].sick = true
	c.nodes[2].mu.Unlock()
	if err := check(); !errors.Is(err, layout.ErrInsufficientNodes) {
		t.Errorf("with one other node: %v", err)
	}
}
