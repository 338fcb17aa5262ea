package transport

import (
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/cluster/identity"
	atoll "github.com/atollregistry/atoll/proto"
)

// Where a node was found comes first for a while; then what the records say, and Raft's configuration.
func TestAddressBook(t *testing.T) {
	records := []*atoll.Node{
		{Id: "1", Name: "n1", ClusterAddress: "a:1"}, {Id: "2", Name: "n2", ClusterAddress: "b:1"},
		{Id: "0", Name: "n1", ClusterAddress: "b:1", State: atoll.NodeState_NODE_STATE_REMOVED},
	}
	w := NewAddressBook(func() []*atoll.Node { return records })
	check := func(when string, want []string, atB identity.Certified) {
		t.Helper()
		if got := w.AddressesOf("1", "old:1"); !slices.Equal(got, want) {
			t.Errorf("%s, n1 is looked for at %s, want %s", when, got, want)
		}
		if got := w.NodeAt("b:1"); got != atB {
			t.Errorf("%s, %s is expected at b:1, want %s", when, got, atB)
		}
	}
	n1, n2 := identity.Certified{ID: "1", Name: "n1"}, identity.Certified{ID: "2", Name: "n2"}
	check("at first", []string{"a:1", "old:1"}, n2)
	w.NoteFound(&atoll.Node{Id: "1", Name: "n1", ClusterAddress: "b:1"})
	check("found at n2's address", []string{"b:1", "a:1", "old:1"}, n1)
	records[0].ClusterAddress = "b:1"
	check("recorded there", []string{"b:1", "old:1"}, n1)
	found := w.found["1"]
	found.until = time.Now()
	w.found["1"] = found
	check("later", []string{"b:1", "old:1"}, identity.Certified{})
}

// A node may move again, and tell only the leader. The others must not go on looking for it where they had found it: they would
// refuse the node that has that address now, which may be their leader.
func TestAddressBookFollowsNewerRecords(t *testing.T) {
	n1, n2 := identity.Certified{ID: "1", Name: "n1"}, identity.Certified{ID: "2", Name: "n2"}
	for name, test := range map[string]struct {
		moves [][2]string // the addresses of n1 and n2 in the records, after n1 was found at b:1
		want  string      // where n1 is looked for first
		atB   identity.Certified
	}{
		"not recorded yet":        {[][2]string{{"a:1", "b:1"}}, "b:1", n1},
		"recorded":                {[][2]string{{"b:1", "c:1"}}, "b:1", n1},
		"moved on":                {[][2]string{{"b:1", "c:1"}, {"c:1", "b:1"}}, "c:1", n2},
		"moved on, seen in one":   {[][2]string{{"c:1", "b:1"}}, "c:1", n2},
		"another has its place":   {[][2]string{{"a:1", "c:1"}, {"a:1", "b:1"}}, "a:1", n2},
		"moved back where it was": {[][2]string{{"b:1", "a:1"}, {"a:1", "b:1"}}, "a:1", n2},
	} {
		records := []*atoll.Node{{Id: "1", Name: "n1", ClusterAddress: "a:1"}, {Id: "2", Name: "n2", ClusterAddress: "b:1"}}
		w := NewAddressBook(func() []*atoll.Node { return records })
		w.NoteFound(&atoll.Node{Id: "1", Name: "n1", ClusterAddress: "b:1"})
		var atB identity.Certified
		for _, move := range test.moves {
			records[0].ClusterAddress, records[1].ClusterAddress = move[0], move[1]
			atB = w.NodeAt("b:1")
		}
		if first := w.AddressesOf("1", "old:1")[0]; first != test.want || atB != test.atB {
			t.Errorf("%s: n1 is looked for at %s, and %s is expected at b:1; want %s and %s", name, first, atB, test.want, test.atB)
		}
	}
}

// The node that was found at an address last is the only one that is looked for there.
func TestAddressBookHasOneNodeAtAnAddress(t *testing.T) {
	w := NewAddressBook(func() []*atoll.Node { return nil })
	w.NoteFound(&atoll.Node{Id: "1", Name: "n1", ClusterAddress: "b:1"})
	w.NoteFound(&atoll.Node{Id: "2", Name: "n2", ClusterAddress: "b:1"})
	if got := w.AddressesOf("1", "a:1"); !slices.Equal(got, []string{"a:1"}) {
		t.Errorf("n1 is looked for at %s, want a:1", got)
	}
	if got := w.NodeAt("b:1"); got.ID != "2" {
		t.Errorf("%s is expected at b:1, want n2", got)
	}
}
