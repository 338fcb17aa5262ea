package operator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestJudge(t *testing.T) {
	active := assessedNode{ID: "n1", State: cluster.StateActive, FreeBytes: 1, Leader: true, Voter: true}
	for _, test := range []struct {
		name   string
		status assessment
		writes error
		want   cluster.Health
		// words that the problems and then the notes have, in this order, one each.
		problems, notes []string
	}{
		{
			name: "all is well", status: assessment{Nodes: []assessedNode{active}, Blobs: cluster.BlobCounts{Whole: 3}},
			want: cluster.HealthOK,
		},
		{
			name: "a node is away for a moment",
			status: assessment{
				Nodes: []assessedNode{active, {ID: "n2", State: cluster.StateUnreachable, LastContactMS: 8000}},
				Blobs: cluster.BlobCounts{Degraded: 2},
			},
			want: cluster.HealthDegraded,
			problems: []string{
				"n2 does not answer, last seen 8s ago: start it again; its shards are rebuilt on other nodes once it has been away for 5m0s", "2 blobs lack shards",
			},
		},
		{
			name: "a node is gone",
			status: assessment{
				Nodes: []assessedNode{
					active, {ID: "n2", State: cluster.StateDown, LastContactMS: -1},
					{ID: "n3", State: cluster.StateDown, Shards: 1},
				},
			},
			want: cluster.HealthDegraded,
			problems: []string{
				"all its shards have been rebuilt on other nodes, so its disks may go; start it again",
				"keep its disks until it holds no shards",
			},
		},
		{
			name: "no quorum and lost blobs: the worst is the health",
			status: assessment{
				Nodes: []assessedNode{active, {ID: "n2", State: cluster.StateUnreachable, Voter: true, Shards: 1}},
				Blobs: cluster.BlobCounts{Lost: 1, OutOfReach: 1},
			},
			writes: fmt.Errorf("%w for 15s", ErrNoMajority), want: cluster.HealthLosing,
			problems: []string{"voters for 15s: it reaches 1 of 2 voters", "keep their disks: start n2 again", "n2 does not answer"},
		},
		{
			name:   "lost with all nodes there",
			status: assessment{Nodes: []assessedNode{active}, Blobs: cluster.BlobCounts{Lost: 1}},
			want:   cluster.HealthLosing, problems: []string{"push their images again"},
		},
		{
			name:   "no quorum",
			status: assessment{Nodes: []assessedNode{active}}, writes: errors.New("shutting down"),
			want: cluster.HealthReadOnly, problems: []string{"can't serve tags or pushes: shutting down"},
		},
		{
			name: "full disk",
			status: assessment{
				Nodes: []assessedNode{
					active, {ID: "n2", State: cluster.StateActive},
					{ID: "n3", State: cluster.StateActive, LastContactMS: -1},
				},
			},
			want: cluster.HealthDegraded, problems: []string{"n2 takes no new shards"},
		},
		{
			name: "repair waits",
			status: assessment{
				Nodes: []assessedNode{active}, Waiting: map[string]uint32{"too few healthy nodes": 7, "no room": 3},
			},
			want:     cluster.HealthDegraded,
			problems: []string{"3 extents can't be repaired or moved: no room", "7 extents"},
		},
		{
			name: "repair waits for a zone",
			status: assessment{
				Nodes: sketch("a* b cx"), Redundancy: &cluster.Redundancy{Zones: true},
				Waiting: map[string]uint32{"a zone is away": 7},
			},
			want:     cluster.HealthDegraded,
			problems: []string{"until its zone is back", "a zone is away: bring zone c back"},
		},
		{
			name: "slow disks of nodes that answer are noted",
			status: assessment{Nodes: []assessedNode{
				active,
				{ID: "n2", State: cluster.StateActive, FreeBytes: 1, SyncMicroseconds: 99_999},
				{
					ID: "n3", State: cluster.StateActive, FreeBytes: 1, SyncMicroseconds: 100_000,
					Disks: []cluster.DiskStatus{{Folder: "/data"}, {Folder: "/more"}},
				},
			}},
			want: cluster.HealthOK,
			notes: []string{
				"n3 has a slow disk: a sync takes 100 ms, which slows pushes and elections: give its data folder /data ",
			},
		},
		{
			name: "a node without processor time has no slow disk",
			status: assessment{Nodes: []assessedNode{
				active,
				{ID: "n2", State: cluster.StateActive, FreeBytes: 1, ProcessorWaitMicroseconds: 49_999},
				{
					ID: "n3", State: cluster.StateActive, FreeBytes: 1, SyncMicroseconds: 20_000,
					ProcessorWaitMicroseconds: 300_000,
				},
			}},
			want:  cluster.HealthOK,
			notes: []string{"n3 gets too little processor time: a write to its log waits 300 ms"},
		},
		{
			name:   "a witness is never full",
			status: assessment{Nodes: []assessedNode{active, {ID: "w", State: cluster.StateActive, Witness: true}}},
			want:   cluster.HealthOK,
		},
		{
			name: "drains are no problem",
			status: assessment{Nodes: []assessedNode{
				{
					ID: "n1", Leader: true, State: cluster.StateDraining, Draining: true, FreeBytes: 1, Shards: 7,
					ShardBytes: 70,
				},
				{ID: "n2", State: cluster.StateDraining, Draining: true, FreeBytes: 1},
			}},
			want: cluster.HealthOK, notes: []string{"n1 is draining: 7 shards", "n2 is empty: 'atoll node remove n2'"},
		},
	} {
		test.status.judge(situation{writes: test.writes, downAfter: 5 * time.Minute})
		has := func(texts, words []string) bool {
			return slices.EqualFunc(texts, words, strings.Contains)
		}
		if test.status.Health != test.want || !has(test.status.Problems, test.problems) || !has(test.status.Notes, test.notes) {
			t.Errorf("%s: %s, problems %q, notes %q", test.name, test.status.Health, test.status.Problems, test.status.Notes)
		}
	}
}
