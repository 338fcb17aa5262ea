package operator

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// heartbeats returns each node's last heartbeat, by node name.
func (o *Operations) heartbeats() map[string]*atoll.HeartbeatResponse {
	all := make(map[string]*atoll.HeartbeatResponse)
	for _, member := range o.Peers.Members() {
		stats, _, ok := o.Peers.LastHeartbeat(member.Id)
		if member.Id == o.Self.Id {
			stats, ok = o.Peers.OwnHeartbeat(), true
		}
		if ok {
			all[member.Name] = stats
		}
	}
	return all
}

// unrecorded sums up the shards that await the nodes' sweeps.
func unrecorded(nodes map[string]*atoll.HeartbeatResponse) (sum cluster.ShardCount) {
	for _, stats := range nodes {
		sum.Shards, sum.Bytes = sum.Shards+stats.UnrecordedShards, sum.Bytes+stats.UnrecordedBytes
	}
	return sum
}

// Collect removes garbage from the cluster; with dryRun it only reports what would go.
func (o *Operations) Collect(ctx context.Context, dryRun bool) (*cluster.Collection, error) {
	if o.Self.GetWitness() {
		return nil, socket.Refusal("a witness collects no garbage, since its settings may differ from the other nodes': run 'atoll cluster gc' on one of them")
	}
	found, err := o.Store.Garbage(ctx)
	if err != nil {
		return nil, err
	}
	collection := &cluster.Collection{DryRun: dryRun, Unrecorded: unrecorded(o.heartbeats())}
	for _, kind := range []metadata.GarbageKind{metadata.GarbageManifest, metadata.GarbageLink, metadata.GarbageBlob, metadata.GarbageUpload} {
		count, counted := found.Kinds[kind]
		collection.Garbage = append(collection.Garbage, cluster.Garbage{
			Kind: string(kind), Kept: !counted, Names: append([]string{}, found.Names[kind]...),
			Due: count.Due, Later: count.Later, DueBytes: count.DueBytes, LaterBytes: count.LaterBytes,
		})
	}
	if dryRun {
		now, later, err := o.Store.Freed(ctx)
		uploads := found.Kinds[metadata.GarbageUpload]
		collection.FreedBytes, collection.FreedLaterBytes = now+uploads.DueBytes, later+uploads.LaterBytes
		return collection, err
	}
	collection.Dropped, err = o.Space.CollectUnwanted(ctx)
	if err == nil {
		var expired int
		expired, err = o.Store.ExpireAll(ctx)
		collection.Dropped += expired
	}
	o.RecordChange(ctx, "collect", "cluster", fmt.Sprintf("%d records", collection.Dropped), err)
	if err != nil {
		return nil, fmt.Errorf("removed %d records, then failed: %w", collection.Dropped, err)
	}
	return collection, nil
}

// lastGarbage is Collect with dryRun and the garbage as it was last counted, which takes long among many blobs. Before the first count
// there is none.
func (o *Operations) lastGarbage(ctx context.Context) (*cluster.Collection, error) {
	last := o.counts().garbage.Get(ctx, pageWait, func(ctx context.Context) (*cluster.Collection, error) {
		return o.Collect(ctx, true)
	})
	if last.At.IsZero() {
		return &cluster.Collection{DryRun: true, Garbage: []cluster.Garbage{}}, nil
	}
	if last.Err != nil {
		return nil, last.Err
	}
	found := *last.Value
	found.Counted = &last.At
	return &found, nil
}
