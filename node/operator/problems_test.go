package operator

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	atoll "github.com/atollregistry/atoll/proto"
)

// spoilt is a file that can't be used.
type spoilt string

func (s spoilt) Reload()         {}
func (s spoilt) Problem() string { return string(s) }

// Whichever node is asked, its status has what is wrong with the files of the others.
func TestProblemsOfOtherNodes(t *testing.T) {
	told := OwnProblems(nil, nil, map[string]Follower{"auth.htpasswd": spoilt("line 3 has no colon"), "registry.tls.cert": spoilt("")}, nil, nil)
	if len(told) != 1 || !strings.Contains(told[0], "auth.htpasswd") || !strings.Contains(told[0], "line 3") {
		t.Fatalf("told is %q", told)
	}
	status := &assessment{
		Health: cluster.HealthOK, Node: "n1",
		Nodes: []assessedNode{{ID: "n1"}, {ID: "n2"}, {ID: "n3", State: cluster.StateDown}},
	}
	said := &atoll.HeartbeatResponse{Problems: told}
	status.judgeOthers(map[string]*atoll.HeartbeatResponse{"n1": said, "n2": said, "n3": said})
	if status.Health != cluster.HealthDegraded || len(status.Problems) != 1 ||
		!strings.HasPrefix(status.Problems[0], "node n2 reports: ") {
		t.Errorf("status is %s, %q", status.Health, status.Problems)
	}
}

// What a node tells with every heartbeat is short, and can be sent.
func TestToldProblemsAreBounded(t *testing.T) {
	followed := map[string]Follower{}
	for setting := range strings.SplitSeq("abcdefgh", "") {
		followed[setting] = spoilt(strings.Repeat("\xffü", maxToldBytes))
	}
	told := OwnProblems(nil, nil, followed, nil, nil)
	if len(told) != maxTold+1 || !strings.Contains(told[maxTold], "3 more problems") {
		t.Fatalf("%d are told, the last is %q", len(told), told[len(told)-1])
	}
	for _, problem := range told {
		if len(problem) > maxToldBytes+len("...") || !utf8.ValidString(problem) {
			t.Errorf("%d bytes: %q", len(problem), problem)
		}
	}
}

func TestPendingSettingsAreNoted(t *testing.T) {
	fault := &ConfigFault{}
	for _, keys := range [][]string{{"backup.to"}, nil} {
		fault.SetPending(keys)
		s := &assessment{Health: cluster.HealthOK}
		s.judgeConfig(fault)
		if s.Health != cluster.HealthOK || len(s.Notes) != len(keys) ||
			!strings.Contains(fmt.Sprint(s.Notes), strings.Join(keys, "")) {
			t.Errorf("%v: %s, %q", keys, s.Health, s.Notes)
		}
	}
}
