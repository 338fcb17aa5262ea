package metadata

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// storeWithExtents has five nodes, and a blob with two data shards for each list of holders.
func storeWithExtents(t *testing.T, holders ...[]string) *Store {
	t.Helper()
	s, _ := openStore(t, StoreConfig{})
	joinNodes(t, s, "n1", "n2", "n3", "n4", "n5")
	for i, nodes := range holders {
		extent := extentOf(fmt.Sprint("e", i), 5, nodes...)
		extent.Layout.DataShards, extent.Layout.ParityShards = 2, uint32(len(nodes)-2)
		commit := &proto.CommitBlob{Repository: "app", Digest: digestOf(fmt.Sprint(i)), Size: 5, Extents: []*proto.Extent{extent}}
		if err := s.CommitBlob(t.Context(), commit); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestMargin(t *testing.T) {
	t.Parallel()
	if got, err := storeWithExtents(t).Margin(t.Context(), nil); err != nil || got.Nodes != math.MaxInt {
		t.Errorf("without extents: %+v, %v", got, err)
	}
	s := storeWithExtents(t, []string{"n1", "n2", "n3"}, []string{"n1", "n3", "n4", "n5"})
	type counts = map[string]uint64
	for name, test := range map[string]struct {
		zones map[string]string
		want  Margin
	}{
		"no zones":     {map[string]string{"n1": "", "n2": "", "n3": "", "n4": "", "n5": ""}, Margin{Nodes: 1, ByZone: counts{}}},
		"well spread":  {map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "a", "n5": "b"}, Margin{Nodes: 1, ByZone: counts{}}},
		"badly spread": {map[string]string{"n1": "a", "n2": "a", "n3": "b", "n4": "b", "n5": "b"}, Margin{1, counts{"a": 1, "b": 1}, 2, nil}},
		"one is away":  {map[string]string{"n1": "a", "n3": "c", "n4": "a", "n5": "b"}, Margin{0, counts{"a": 1, "c": 1}, 1, nil}},
		"two are away": {map[string]string{"n3": "a", "n4": "b", "n5": "c"}, Margin{Nodes: -1, ByZone: counts{}}},
	} {
		test.want.ByParity = map[int]uint64{1: 1, 2: 1}
		if got, err := s.Margin(t.Context(), test.zones); err != nil || !reflect.DeepEqual(*got, test.want) {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, test.want)
		}
	}
}

func TestCountBlobsTellsGoneFromOutOfReach(t *testing.T) {
	t.Parallel()
	s := storeWithExtents(t, []string{"n1", "n2", "n3"}, []string{"n1", "n3", "n4"}, []string{"n3", "n4", "n5"})
	check := func(want BlobCensus) {
		t.Helper()
		if got, err := s.CountBlobs(t.Context(), func(id string) bool { return id == "n1" || id == "n2" }, nil); err != nil || got != want {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
	}
	remove := func(id string) {
		t.Helper()
		if err := s.SetNodeState(t.Context(), id, proto.NodeState_NODE_STATE_REMOVED); err != nil {
			t.Fatal(err)
		}
	}
	check(BlobCensus{Whole: 1, Degraded: 1, OutOfReach: 1})
	remove("n1")
	check(BlobCensus{Whole: 1, Degraded: 1, OutOfReach: 1})
	remove("n2")
	check(BlobCensus{Whole: 1, Degraded: 1, Gone: 1})
}
