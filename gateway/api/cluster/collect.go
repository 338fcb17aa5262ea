package cluster

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about garbage.
var (
	Collect = api.Op[CollectInput, Collection]{
		ID: "collect", Method: "POST", Path: "/collect",
		Needs: api.NeedsOperate, Audit: "collect", OwnAudit: true,
		Summary: "Drop what nothing refers to, or tell what would go.",
	}
	CollectNow = api.Op[CollectNowInput, Freed]{
		ID: "collectNow", Method: "POST", Path: "/collect/now",
		Needs: api.NeedsOperate, Audit: "collect", OwnAudit: true,
		Summary: "Free the space of unreferenced data, without waiting for collect.grace.",
	}
)

// CollectInput is the input of Collect.
type CollectInput struct {
	Quickly
	DryRun bool `query:"dry-run" doc:"Only tell."`
}

// Collection is the result of a garbage collection on request.
type Collection struct {
	// DryRun says that nothing was removed.
	DryRun bool `json:"dryRun"`
	// Counted is when the garbage was counted, if that was not for this answer.
	Counted *time.Time `json:"counted,omitempty"`
	// Garbage is what was found, one entry for each kind.
	Garbage []Garbage `json:"garbage"`
	// FreedBytes is how much space removing everything that is due frees, FreedLaterBytes how much follows once the
	// rest is due. Both are without parity, and include blobs of several repositories and of untagged manifests. Only
	// with DryRun.
	FreedBytes      uint64 `json:"freedBytes,omitempty"`
	FreedLaterBytes uint64 `json:"freedLaterBytes,omitempty"`
	// Dropped counts the removed records.
	Dropped int `json:"dropped"`
	// Unrecorded counts the shards still on disk that no record names, parity included: mostly those of removed blobs.
	// Each node's sweep deletes its own, once it is certain.
	Unrecorded ShardCount `json:"unrecorded"`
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

// ShardCount is a number of shards and their size.
type ShardCount struct {
	Shards uint64 `json:"shards"`
	Bytes  uint64 `json:"bytes"`
}

// CollectNowInput is the input of CollectNow.
type CollectNowInput struct {
	Spare  string `query:"spare" default:"1h" doc:"Spare what was pushed, mounted or confirmed by HEAD within this time."`
	DryRun bool   `query:"dry-run" doc:"Only tell."`
}

// Freed is the result of a collection without grace.
type Freed struct {
	DryRun       bool   `json:"dryRun" doc:"Nothing was removed, and only freedBytes and historyBytes are counted."`
	Blobs        int    `json:"blobs"`
	FreedBytes   uint64 `json:"freedBytes" doc:"Without parity."`
	ShardBytes   uint64 `json:"shardBytes" doc:"On the disks of all nodes, with parity."`
	SparedBytes  uint64 `json:"sparedBytes" doc:"What stays, since a push may still need it."`
	HistoryBytes uint64 `json:"historyBytes" doc:"What stays, since history keeps it."`
	Warning      string `json:"warning,omitempty" doc:"Why the time in spare may be a mistake."`
}
