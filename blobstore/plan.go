package blobstore

import (
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/proto"
)

// PlanExtent returns the layout of a new extent and the ids of the nodes for its shards, by shard number, as a store of
// this configuration would choose them. Extents with the same key prefer the same nodes; small ones are mirrored. It is
// a pure function. It fails with ErrInsufficientNodes, or with ErrNoSpace if only space is missing.
func PlanExtent(cfg Config, nodes []layout.NodeInfo, key string, small bool) (*proto.Layout, []string, error) {
	l, err := layout.Choose(nodes, small, 0, cfg.rules())
	if err != nil {
		return nil, nil, err
	}
	ids, err := layout.Place(nodes, key, int(l.GetDataShards()+l.GetParityShards()))
	return l, ids, err
}

// PlanRepair returns a function that tells what the leader of a cluster of these nodes would do first about an extent:
// which node it would ask, how many bytes that takes, and whether the whole extent is stored again instead of one
// shard. The node is empty if there is nothing to do; an error says why nothing can be done.
func PlanRepair(cfg Config, nodes []layout.NodeInfo) func(*proto.Extent) (node string, bytes int64, anew bool, err error) {
	v := layout.NewSurvey(cfg.rules(), nodes)
	return func(extent *proto.Extent) (string, int64, bool, error) {
		_, todo, err := v.Plan(extent, layout.Failure{})
		if err != nil || todo == nil {
			return "", 0, false, err
		}
		return todo.Node, todo.Bytes, todo.Task.GetReencode(), nil
	}
}
