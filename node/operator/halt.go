package operator

import (
	"fmt"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// adviseOnHalt replaces the remedy if this node has halted at a log entry, since no other remedy works then.
func (s *Status) adviseOnHalt(report *atoll.ApplyReport) {
	if report.GetHalted() == nil {
		return
	}
	s.Works.Repair = false
	s.Remedy = "keep all data folders, and wait while this node checks its state (docs/halt.md)"
	if report.GetIntact() {
		s.Remedy = fmt.Sprintf("keep all data folders, and run 'atoll refuse %s' (docs/halt.md)", metadata.FormatEntry(report.GetHalted()))
	}
}
