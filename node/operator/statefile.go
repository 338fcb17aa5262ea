package operator

import (
	"fmt"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// The routes of compaction.
var (
	GetCompactionOp = api.Op[api.None, []Compaction]{ID: "getCompaction", Method: "GET", Path: "/compact", Needs: api.NeedsOperate,
		Summary: "The progress of each node's compaction, or the result of its last one."}
	CompactOp = api.Op[api.None, []Compaction]{ID: "compact", Method: "POST", Path: "/compact", Needs: api.NeedsOperate,
		Audit: "compact", Summary: "Start to compact the state on all nodes that answer, one at a time."}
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

func stateFileOf(report *atoll.StateFileReport) *StateFile {
	if report == nil {
		return nil
	}
	return &StateFile{
		Bytes: report.FileBytes, LiveBytes: report.LiveBytes, NeededBytes: report.NeededBytes, FreeBytes: report.FreeBytes,
		Verified: report.Verified, Compacting: report.Compacting, CompactionError: report.Last.GetError(),
	}
}

// noteStateFiles adds notes about the states of the nodes that answer.
func (s *Status) noteStateFiles() {
	note := func(format string, args ...any) { s.Notes = append(s.Notes, fmt.Sprintf(format, args...)) }
	var largest uint64 // A node that waits for the state does not know its size.
	for _, n := range s.Nodes {
		if n.StateFile != nil && !n.isAway() {
			largest = max(largest, n.StateFile.Bytes)
		}
	}
	for _, n := range s.Nodes {
		file := n.StateFile
		if file == nil || n.isAway() {
			continue
		}
		if !file.Verified {
			note("node %s is checking its state after a start: until that has passed, it deletes no shards, collects no garbage "+
				"and applies no retention", n.ID)
		}
		if needed := file.NeededBytes + largest - file.Bytes; file.FreeBytes < needed {
			note("node %s needs up to %s to compact or receive the state, and has %s free: free space in its first data folder, "+
				"and raise reserve-bytes if it is set", n.ID, policy.FormatBytes(needed), policy.FormatBytes(file.FreeBytes))
		}
		if file.Compacting {
			note("node %s is compacting its state", n.ID)
		} else if file.CompactionError != "" {
			note("the last compaction of node %s has failed, and 'atoll cluster gc --compact' tries again: %s", n.ID, file.CompactionError)
		}
	}
}
