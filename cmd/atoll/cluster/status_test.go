package cluster

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// What a status does not have gets no line.
func TestPrintStatus(t *testing.T) {
	status := &cluster.Status{
		Health: cluster.HealthDegraded, Cluster: "f00d", Node: "n2",
		Nodes: []cluster.NodeStatus{
			{ID: "n1", State: "unreachable", Voter: true, LastContactMS: 65_000, AppliedIndex: 7,
				Registry: "http://127.0.0.1:5001", Cluster: "127.0.0.1:5101", Operations: "http://127.0.0.1:5201", Release: "v1.0.0"},
			{ID: "n2", State: "active", Voter: true, Leader: true, AppliedIndex: 9, Shards: 12, ShardBytes: 5 << 20, FreeBytes: 3 << 30, CapacityBytes: 200 << 30,
				Registry: "http://127.0.0.1:5002", Cluster: "127.0.0.1:5102", Operations: "http://127.0.0.1:5202", Release: "v1.1.0"},
			{ID: "n3", State: "active", LastContactMS: -1},
		},
		Blobs:    cluster.BlobCounts{Whole: 10, Degraded: 2, Lost: 1},
		Problems: []string{"node n1 does not answer (docs/operations.md)"}, Notes: []string{"node n3 is empty"},
	}
	want := `health   degraded
blobs    10 whole, 2 degraded, 1 lost
cluster  f00d, as n2 sees it
problem  node n1 does not answer (docs/operations.md)
manual   'atoll help docs/PAGE.md#SECTION' prints the section that is named above
note     node n3 is empty

NODE  ROLE       STATE        SEEN      APPLIED  SHARDS  HOLDS    FREE                REGISTRY               CLUSTER         OPERATIONS             RELEASE
n1    voter      unreachable  1m5s ago  7        0       0 B      -                   http://127.0.0.1:5001  127.0.0.1:5101  http://127.0.0.1:5201  v1.0.0
n2    leader     active       now       9        12      5.0 MiB  3.0 GiB of 200 GiB  http://127.0.0.1:5002  127.0.0.1:5102  http://127.0.0.1:5202  v1.1.0
n3    non-voter  active       never     0        0       0 B      0 B of 0 B
`
	wantStatus(t, status, want)
}

func TestPrintStatusOfAnOutage(t *testing.T) {
	status := &cluster.Status{
		Health: cluster.HealthLosing, Condition: "unavailable", Summary: "tags fail", Remedy: "start n1",
		SurvivesText: "nothing more",
		Cluster:      "f00d", Node: "n2", Space: &cluster.Space{Nodes: 1, FreeBytes: 1 << 30, CapacityBytes: 2 << 30},
		Nodes: []cluster.NodeStatus{
			{ID: "n1", Zone: "a", State: "down", Voter: true, FreeBytes: 1 << 30, CapacityBytes: 2 << 30, LostWrites: &time.Time{}},
			{ID: "n2", Zone: "b", State: "active", RolledBack: true, FreeBytes: 1 << 30, CapacityBytes: 2 << 30},
			{ID: "w", State: "active", Voter: true, Witness: true},
		},
		Blobs: cluster.BlobCounts{Whole: 1, Lost: 10, OutOfReach: 10},
	}
	wantStatus(t, status, `health   unavailable
clients  tags fail
to do    start n1
survives nothing more
blobs    1 whole, 0 degraded, 0 lost, 10 out of reach
space    1.0 GiB free of 2.0 GiB, on 1 of 2 nodes
cluster  f00d, as n2 sees it

NODE  ROLE                     STATE   ZONE  SEEN  APPLIED  SHARDS  HOLDS  FREE                REGISTRY  CLUSTER  OPERATIONS  RELEASE
n1    voter (needs rescue)     down    a     now   0        0       0 B    -
n2    non-voter (rolled back)  active  b     now   0        0       0 B    1.0 GiB of 2.0 GiB
w     voter (witness)          active  -     now   0        -       -      -                   -
`)
}

func wantStatus(t *testing.T, status *cluster.Status, want string) {
	t.Helper()
	var out bytes.Buffer
	if err := printStatus(&out, status); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(out.String()) {
		lines = append(lines, strings.TrimRight(line, " \n")+"\n")
	}
	if got := strings.Join(lines, ""); got != want {
		t.Errorf("status is\n%s\nwant\n%s", got, want)
	}
}
