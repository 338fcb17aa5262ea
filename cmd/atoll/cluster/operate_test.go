package cluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestPrintRemoval(t *testing.T) {
	lost := []cluster.LostBlob{{Digest: "sha256:aa", Bytes: 2048, Repositories: []string{"app", "base"}}}
	for _, test := range []struct {
		removal   cluster.Removal
		want, err string
	}{
		{
			removal: cluster.Removal{Node: "n2", Removed: true}, want: "node n2 was removed from the cluster\n",
			err: "<nil>",
		},
		{
			removal: cluster.Removal{
				Node: "n2", Refusal: "what only it has would be lost", Blobs: 3, Uploads: 1, Lost: lost,
			},
			want: "would be lost: sha256:aa, 2.0 KiB, in app, base\nwould be lost: 2 more blobs\nwould be lost: 1 uploads in progress\n",
			err:  "node n2 was not removed: what only it has would be lost",
		},
		{
			removal: cluster.Removal{Node: "n2", Removed: true, Blobs: 1, Lost: lost},
			want:    "lost: sha256:aa, 2.0 KiB, in app, base\nnode n2 was removed from the cluster\n", err: "<nil>",
		},
	} {
		var out bytes.Buffer
		err := printRemoval(&out, &test.removal)
		if got := fmt.Sprint(err); out.String() != test.want || got != test.err {
			t.Errorf("%+v: printed\n%s and %s; want\n%s and %s", test.removal, out.String(), got, test.want, test.err)
		}
	}
}

// While a node is away, the status says that blobs lack shards. Repair must not say that nothing does.
func TestRepairAgreesWithTheStatus(t *testing.T) {
	for want, repair := range map[string]*cluster.Repair{
		"blobs lack 34 shards":  {UnreachableShards: 34},
		"rebuild 34 shards":     {DownShards: 34},
		"no shard needs repair": {},
	} {
		var out bytes.Buffer
		if err := printRepair(&out, repair); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), "0 extents lack") {
			t.Errorf("want %q in\n%s", want, out.String())
		}
	}
}

func TestPrintRepair(t *testing.T) {
	repair := &cluster.Repair{
		Leader: "n2", DegradedExtents: 7, DownShards: 8, DrainingShards: 9, Running: map[string]uint32{"n3": 2, "n1": 4},
		Done: 5, DoneBytes: 3 << 20, Failed: 1, Waiting: map[string]uint32{"no room": 6}, LastError: "disk on fire",
		Settings: cluster.RepairSettings{BytesPerSecond: 64 << 20, Concurrency: 4},
	}
	var out bytes.Buffer
	if err := printRepair(&out, repair); err != nil {
		t.Fatal(err)
	}
	want := `to do       rebuild the missing or damaged shards of 7 extents; rebuild 8 shards of nodes that are down; move 9 shards off draining nodes
running     4 extents on n1, 2 extents on n3
done        5 extents, 3.0 MiB, since n2 became leader; 1 attempts failed
waiting     6 extents: no room
last error  disk on fire
limits      each node writes 64 MiB per second and repairs 4 extents at once
`
	if out.String() != want {
		t.Errorf("repair is\n%s\nwant\n%s", out.String(), want)
	}
	out.Reset()
	if err := printRepair(&out, &cluster.Repair{Settings: cluster.RepairSettings{Concurrency: 1}}); err != nil {
		t.Fatal(err)
	}
	for _, words := range []string{"there is no leader", "writes any number of bytes and repairs 1 extents"} {
		if !strings.Contains(out.String(), words) {
			t.Errorf("repair does not say %q:\n%s", words, out.String())
		}
	}
	out.Reset()
	err := printRepair(&out, &cluster.Repair{
		Settings: cluster.RepairSettings{BytesPerSecond: 64 << 20, AutoRate: true},
	})
	if err != nil || !strings.Contains(out.String(), "(auto)") || strings.Contains(out.String(), "MiB") {
		t.Errorf("repair without a rate is\n%s(%v)", out.String(), err)
	}
}

func TestPrintBalance(t *testing.T) {
	var out bytes.Buffer
	repair := &cluster.Repair{Settings: cluster.RepairSettings{RebalancePaused: true, Reencode: true}}
	status := &cluster.Status{
		Nodes: []cluster.NodeStatus{
			{ID: "n1", State: "active", Shards: 3, ShardBytes: 1 << 30, CapacityBytes: 4 << 30},
			{ID: "n2", State: "down"},
		},
	}
	if err := printBalance(&out, repair, status); err != nil {
		t.Fatal(err)
	}
	want := `rebalance  paused
reencode   on, until all data has the layout of new data

NODE  STATE   SHARDS  HOLDS    CAPACITY  FULL
n1    active  3       1.0 GiB  4.0 GiB   25.0 %
n2    down    0       0 B      0 B       0.0 %
`
	if out.String() != want {
		t.Errorf("balance is\n%s\nwant\n%s", out.String(), want)
	}
}
