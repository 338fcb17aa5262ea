package operator

import (
	"fmt"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// adviseOnHalt replaces the remedy if this node has halted at a log entry, since no other remedy works then.
func (s *assessment) adviseOnHalt(report *atoll.ApplyReport) {
	if report.GetHalted() == nil {
		return
	}
	s.Works.Repair = false
	s.Remedy = "keep all data folders, and wait while this node checks its state (docs/recover.md#nodes-have-halted)"
	if report.GetIntact() {
		s.Remedy = fmt.Sprintf("keep all data folders, and run 'atoll cluster refuse %s' (docs/recover.md#nodes-have-halted)", metadata.FormatEntry(report.GetHalted()))
	}
}
