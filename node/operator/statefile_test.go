package operator

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestNotesOnStateFiles(t *testing.T) {
	for want, file := range map[string]*cluster.StateFile{
		"deletes no shards":    {},
		"needs up to 2.0 KiB":  {Verified: true, NeededBytes: 2048, FreeBytes: 1024},
		"is compacting":        {Verified: true, Compacting: true, CompactionError: "earlier"},
		"tries again: no room": {Verified: true, CompactionError: "no room"},
	} {
		s := assessment{Nodes: []assessedNode{
			{ID: "n1", State: cluster.StateActive, StateFile: file},
			{ID: "sound", State: cluster.StateActive, StateFile: &cluster.StateFile{Verified: true}},
			{ID: "away", State: cluster.StateUnreachable, StateFile: file},
			{ID: "old", State: cluster.StateActive},
		}}
		s.noteStateFiles()
		if len(s.Notes) != 1 || !strings.Contains(s.Notes[0], want) {
			t.Errorf("got %q, want %q", s.Notes, want)
		}
	}
}
