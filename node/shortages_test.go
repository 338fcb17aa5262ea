package node

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus"
)

func TestQuorumNeedsFullDisk(t *testing.T) {
	isFull := func(id string) bool { return id == "full" }
	isReachable := func(id string) bool { return id != "away" }
	for nodes, want := range map[string]bool{
		"full":                           true,
		"full ok":                        true,
		"full ok ok":                     false,
		"full ok away":                   true,
		"ok away away":                   false,
		"full full ok ok ok":             false,
		"full full ok nonvoter nonvoter": true,
	} {
		var members []consensus.Member
		for id := range strings.FieldsSeq(nodes) {
			members = append(members, consensus.Member{ID: id, Voter: id != "nonvoter"})
		}
		if got := quorumNeedsFullDisk(members, isFull, isReachable); got != want {
			t.Errorf("%s: got %t, want %t", nodes, got, want)
		}
	}
}
