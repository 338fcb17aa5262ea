package operator

import (
	"strings"
	"testing"
)

func TestNotesOnStateFiles(t *testing.T) {
	for want, file := range map[string]*StateFile{
		"deletes no shards":    {},
		"needs up to 2.0 KiB":  {Verified: true, NeededBytes: 2048, FreeBytes: 1024},
		"is compacting":        {Verified: true, Compacting: true, CompactionError: "earlier"},
		"tries again: no room": {Verified: true, CompactionError: "no room"},
	} {
		s := Status{Nodes: []NodeStatus{
			{ID: "n1", State: StateActive, StateFile: file},
			{ID: "sound", State: StateActive, StateFile: &StateFile{Verified: true}},
			{ID: "away", State: StateUnreachable, StateFile: file},
			{ID: "old", State: StateActive},
		}}
		s.noteStateFiles()
		if len(s.Notes) != 1 || !strings.Contains(s.Notes[0], want) {
			t.Errorf("got %q, want %q", s.Notes, want)
		}
	}
}
