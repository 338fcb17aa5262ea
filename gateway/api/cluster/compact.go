package cluster

import "github.com/atollregistry/atoll/gateway/api"

// The routes about compaction.
var (
	GetCompaction = api.Op[api.None, []Compaction]{
		ID: "getCompaction", Method: "GET", Path: "/compact",
		Needs:   api.NeedsOperate,
		Summary: "The progress of each node's compaction, or the result of its last one.",
	}
	Compact = api.Op[api.None, []Compaction]{
		ID: "compact", Method: "POST", Path: "/compact",
		Needs: api.NeedsOperate, Audit: "compact",
		Summary: "Start to compact the state on all nodes that answer, one at a time.",
	}
)

// States of a Compaction.
const (
	CompactionIdle    = "idle"
	CompactionWaiting = "waiting"
	CompactionRunning = "running"
	CompactionDone    = "done"
	CompactionFailed  = "failed"
	CompactionUnknown = "unknown"
)

// Compaction is the current or last compaction of one node's state.
type Compaction struct {
	Node        string `json:"node"`
	State       string `json:"state" enum:"idle,waiting,running,done,failed,unknown" doc:"It is idle if there was none since the node's start."`
	Error       string `json:"error,omitempty" doc:"Why it has failed, or is unknown."`
	BeforeBytes uint64 `json:"before_bytes,omitempty" doc:"The size of the old file."`
	CopiedBytes uint64 `json:"copied_bytes,omitempty" doc:"The size of the copy while it runs."`
	AfterBytes  uint64 `json:"after_bytes,omitempty" doc:"The size of the new file once it is done."`
}

// StateFile is the file in which a node keeps the replicated state.
type StateFile struct {
	Bytes           uint64 `json:"bytes"`
	LiveBytes       uint64 `json:"live_bytes" doc:"The size of a compacted copy as of the last check; 0 before the first."`
	NeededBytes     uint64 `json:"needed_bytes" doc:"The free space with which the node can always compact or receive the state."`
	FreeBytes       uint64 `json:"free_bytes" doc:"The free space on its disk, reserve included."`
	Verified        bool   `json:"verified" doc:"A whole check has passed since the node's start."`
	Compacting      bool   `json:"compacting"`
	CompactionError string `json:"compaction_error,omitempty" doc:"Why the last compaction has failed."`
}
