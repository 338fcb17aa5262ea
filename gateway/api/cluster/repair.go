package cluster

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about repair and scrub.
var (
	GetRepair = api.Op[api.None, Repair]{
		ID: "getRepair", Method: "GET", Path: "/repair",
		Needs:   api.NeedsOperate,
		Summary: "What repair has to do, is doing, and may do.",
	}
	ChangeRepair = api.Op[ChangeRepairInput, Repair]{
		ID: "changeRepair", Method: "POST", Path: "/repair",
		Needs: api.NeedsOperate, Audit: "repair change", OwnAudit: true,
		Summary: "Change how fast repair works, and what it does. What is not given stays.",
	}
	GetScrub = api.Op[api.None, []Scrub]{
		ID: "getScrub", Method: "GET", Path: "/scrub",
		Needs:   api.NeedsOperate,
		Summary: "The progress of the scrub, which checks shards for corruption.",
	}
	StartScrub = api.Op[api.None, []Scrub]{
		ID: "scrub", Method: "POST", Path: "/scrub",
		Needs: api.NeedsOperate, Audit: "scrub", OwnAudit: true,
		Summary: "Start a scrub on all nodes now.",
	}
)

// ChangeRepairInput is the input of ChangeRepair.
type ChangeRepairInput struct {
	BytesPerSecond  string `query:"bytes-per-second" doc:"What each node may rebuild or move at most; 0 for no bound, auto for what clients leave."`
	Concurrency     string `query:"concurrency" doc:"How many extents each node works on at once."`
	RebalancePaused string `query:"rebalance-paused" enum:"true,false" doc:"Move no shards for the sake of balance, and give no blob a better layout."`
	Reencode        string `query:"reencode" enum:"true,false" doc:"Give all blobs the layout that new ones get, even while rebalancing is paused."`
}

// Repair describes the repair: its queue, its progress and its settings.
type Repair struct {
	// Leader is the name of the leader, which plans the repair; empty if none is known.
	// Then only the queue and the settings are known.
	Leader string `json:"leader"`
	// DegradedExtents lack a shard or have a damaged one. DownShards are on nodes that are
	// down, DrainingShards on nodes that are being drained.
	DegradedExtents uint64 `json:"degraded_extents"`
	DownShards      uint64 `json:"down_shards"`
	DrainingShards  uint64 `json:"draining_shards"`
	// UnreachableShards are on nodes that don't answer but are not down yet. They are not rebuilt so far.
	UnreachableShards uint64 `json:"unreachable_shards"`
	// Blocked says why no shard can be rebuilt now, and what to do; empty if shards can be.
	Blocked string `json:"blocked,omitempty"`
	// Running counts the extents being worked on, by node name.
	Running map[string]uint32 `json:"running,omitempty"`
	// Done and Failed count tasks since this leader took over; DoneBytes were written by
	// those done.
	Done      uint64 `json:"done"`
	DoneBytes uint64 `json:"done_bytes"`
	Failed    uint64 `json:"failed"`
	// Waiting counts the extents that can't be repaired with the present nodes, by reason.
	Waiting map[string]uint32 `json:"waiting,omitempty"`
	// MissingBytes is about how much space the nodes lack for those that wait for it.
	MissingBytes uint64 `json:"missing_bytes,omitempty"`
	// OutdatedExtents lacked the layout of new ones when the leader last went through all.
	OutdatedExtents uint64 `json:"outdated_extents,omitempty"`
	// LastError is that of the last task that failed.
	LastError string         `json:"last_error,omitempty"`
	Settings  RepairSettings `json:"settings"`
}

// RepairSettings are the cluster's settings for repair and rebalancing.
type RepairSettings struct {
	// BytesPerSecond bounds what each node rebuilds or moves; 0 for no bound. It does not count with AutoRate.
	BytesPerSecond uint64 `json:"bytes_per_second"`
	// AutoRate is true while no rate is set, so that repair uses what clients leave.
	AutoRate bool `json:"auto_rate,omitempty"`
	// Concurrency is how many extents each node works on at a time.
	Concurrency uint32 `json:"concurrency"`
	// RebalancePaused stops moving shards for balance alone.
	RebalancePaused bool `json:"rebalance_paused"`
	// Reencode is true until all extents have the layout of new ones.
	Reencode bool `json:"reencode"`
}

// Scrub is one node's progress in reading all its shards again.
type Scrub struct {
	// Node is the node's name.
	Node string `json:"node"`
	// Error says why the node's progress is unknown; empty if it is known.
	Error string `json:"error,omitempty"`
	// Running says that a pass is under way; DonePercent is its progress.
	Running     bool    `json:"running"`
	DonePercent float64 `json:"done_percent"`
	// Current is the pass under way, or else the last one. Last is the last completed
	// pass; nil if there is none.
	Current *ScrubPass `json:"current,omitempty"`
	Last    *ScrubPass `json:"last,omitempty"`
}

// ScrubPass is one check of all shards of a node.
type ScrubPass struct {
	Started time.Time `json:"started"`
	// Ended is nil while the pass is under way.
	Ended *time.Time `json:"ended,omitempty"`
	// Shards and Bytes have been read so far.
	Shards uint64 `json:"shards"`
	Bytes  uint64 `json:"bytes"`
	// Damaged counts shards that failed their checksum, Missing those not found.
	Damaged uint64 `json:"damaged"`
	Missing uint64 `json:"missing"`
}
