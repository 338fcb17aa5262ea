package operator

import (
	"fmt"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

func stateFileOf(report *atoll.StateFileReport) *cluster.StateFile {
	if report == nil {
		return nil
	}
	return &cluster.StateFile{
		Bytes: report.FileBytes, LiveBytes: report.LiveBytes, NeededBytes: report.NeededBytes, FreeBytes: report.FreeBytes,
		Verified: report.Verified, Compacting: report.Compacting, CompactionError: report.Last.GetError(),
	}
}

// noteStateFiles adds notes about the states of the nodes that answer.
func (s *assessment) noteStateFiles() {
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
