package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// Collection is the result of a garbage collection on request.
type Collection struct {
	// DryRun says that nothing was removed.
	DryRun bool `json:"dryRun"`
	// Counted is when the garbage was counted, if that was not for this answer.
	Counted *time.Time `json:"counted,omitempty"`
	// Garbage is what was found, one entry for each kind.
	Garbage []Garbage `json:"garbage"`
	// FreedBytes is how much space removing everything that is due frees, FreedLaterBytes how much follows once the rest is
	// due. Both are without parity, and include blobs of several repositories and of untagged manifests. Only with DryRun.
	FreedBytes      uint64 `json:"freedBytes,omitempty"`
	FreedLaterBytes uint64 `json:"freedLaterBytes,omitempty"`
	// Dropped counts the removed records.
	Dropped int `json:"dropped"`
	// Unrecorded counts the shards still on disk that no record names, parity included: mostly those of removed blobs. Each
	// node's sweep deletes its own, once it is certain.
	Unrecorded ShardCount `json:"unrecorded"`
}

// ShardCount is a number of shards and their size.
type ShardCount struct {
	Shards uint64 `json:"shards"`
	Bytes  uint64 `json:"bytes"`
}

// Garbage counts one kind of garbage.
type Garbage struct {
	// Kind is "untagged manifest", "unreferenced blob" (in one repository), "blob"
	// (in no repository) or "upload" (abandoned).
	Kind string `json:"kind"`
	// Kept says that this kind is not collected, and so not counted.
	Kept bool `json:"kept"`
	// Due is collected now; Later once its grace has passed, unless something refers to
	// it by then.
	Due   int `json:"due"`
	Later int `json:"later"`
	// DueBytes and LaterBytes are freed with it, without parity. A blob in several
	// repositories counts for none of them.
	DueBytes   uint64 `json:"dueBytes"`
	LaterBytes uint64 `json:"laterBytes"`
	// Names are the first hundred that are due.
	Names []string `json:"names"`
}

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
func unrecorded(nodes map[string]*atoll.HeartbeatResponse) (sum ShardCount) {
	for _, stats := range nodes {
		sum.Shards, sum.Bytes = sum.Shards+stats.UnrecordedShards, sum.Bytes+stats.UnrecordedBytes
	}
	return sum
}

// Collect removes garbage from the cluster; with dryRun it only reports what would go.
func (o *Operations) Collect(ctx context.Context, dryRun bool) (*Collection, error) {
	if o.Self.GetWitness() {
		return nil, socket.Refusal("a witness collects no garbage, since its settings may differ from the other nodes': run 'atoll cluster gc' on one of them")
	}
	found, err := o.Store.Garbage(ctx)
	if err != nil {
		return nil, err
	}
	collection := &Collection{DryRun: dryRun, Unrecorded: unrecorded(o.heartbeats())}
	for _, kind := range []metadata.GarbageKind{metadata.GarbageManifest, metadata.GarbageLink, metadata.GarbageBlob, metadata.GarbageUpload} {
		count, counted := found.Kinds[kind]
		collection.Garbage = append(collection.Garbage, Garbage{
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
func (o *Operations) lastGarbage(ctx context.Context) (*Collection, error) {
	last := o.counts().garbage.Get(ctx, pageWait, func(ctx context.Context) (*Collection, error) { return o.Collect(ctx, true) })
	if last.At.IsZero() {
		return &Collection{DryRun: true, Garbage: []Garbage{}}, nil
	}
	if last.Err != nil {
		return nil, last.Err
	}
	found := *last.Value
	found.Counted = &last.At
	return &found, nil
}
