package cluster

import (
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestOnlyRequestedCompactionsCount(t *testing.T) {
	for _, c := range []struct{ was, reported, want string }{
		{"waiting", "running", "running"},
		{"running", "done", "done"},
		{"running", "idle", "failed"},
		{"unknown", "done", "unknown"},
		{"done", "unknown", "done"},
	} {
		nodes := []cluster.Compaction{{Node: "n1", State: c.was}, {Node: "removed", State: "waiting"}}
		updateCompactions(nodes, []cluster.Compaction{{Node: "n1", State: c.reported}})
		if nodes[0].State != c.want || nodes[1].State != "failed" {
			t.Errorf("%+v: got %+v", c, nodes)
		}
	}
}
