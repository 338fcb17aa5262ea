package addresses

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/proto"
)

const first = "10.0.0.11"

func threeNodes() (nodes members) {
	subnets := []string{"10.0.0.0/24", "fd00::/64"}
	for _, id := range []string{"a", "b", "c"} {
		report := &proto.AddressReport{Settled: true, Machine: &proto.AddressMachine{Allowed: subnets, Subnets: subnets}}
		nodes = append(nodes, member{id: id, name: id, report: report, reached: true})
	}
	return nodes
}

// failing has clients fail at the first address while one of these nodes holds it.
func failing(indexes ...int) func(members) {
	return func(nodes members) {
		for _, i := range indexes {
			nodes[i].clientFaults = map[string]string{first: "no answer"}
		}
	}
}

// Each word is the holder of an address, with > if that is leaving. The fourth address is one of IPv6.
func TestAssign(t *testing.T) {
	for _, c := range []struct {
		name, before, want string
		change             func(members)
		lost               bool
	}{
		{name: "new addresses are spread", before: "- - -", want: "a b c"},
		{name: "a balanced cluster stays", before: "c a b", want: "c a b"},
		{name: "each family counts by itself", before: "a b c a", want: "a b c a"},
		{name: "a removed node loses at once", before: "gone a b", want: "c a b"},
		{name: "a silent node has its grace", before: "a b c", want: "a b c", change: func(n members) { n[0].silent = true }},
		{name: "and then loses", before: "a b c", want: "b b c", lost: true, change: func(n members) { n[0].silent = true }},
		{name: "without an heir it stays", before: "a", want: "a", lost: true, change: func(n members) { n[1].report, n[2].report.Unready = nil, "set aside" }},
		{name: "another subnet gets none", before: "- - -", want: "a c a", change: func(n members) { n[1].report.Machine.Subnets = []string{"10.0.1.0/24"} }},
		{name: "it avoids where clients fail", before: "a c", want: "c c>", lost: true, change: failing(0, 1)},
		{name: "it stays if they fail everywhere", before: "a", want: "a", lost: true, change: failing(0, 1, 2)},
		{name: "or if nothing is known of the others", before: "a", want: "a", lost: true, change: func(n members) {
			failing(0, 1)(n)
			n[2].reached = false
		}},
		{name: "but leaves a node that is gone", before: "gone", want: "a", change: failing(0, 1, 2)},
		{name: "one leaves at a time", before: "a a a", want: "a> a a"},
		{name: "it moves once vacated", before: "a> a a", want: "b a> a", change: func(n members) { n[0].report.Vacated = []string{first} }},
		{name: "none returns too early", before: "a> a b", want: "a a b", change: func(n members) { n[2].report.Settled = false }},
	} {
		nodes, current := threeNodes(), &proto.FloatingAddresses{}
		if c.change != nil {
			c.change(nodes)
		}
		for i, word := range strings.Fields(c.before) {
			address := []string{first, "10.0.0.12", "10.0.0.13", "fd00::11"}[i]
			current.Addresses = append(current.Addresses, &proto.FloatingAddress{Address: address, NodeId: strings.Trim(word, "->"), Leaving: word == "a>"})
		}
		var words []string
		for _, record := range assign(current, nodes, map[string]bool{first: c.lost}).Addresses {
			words = append(words, record.NodeId+map[bool]string{true: ">"}[record.Leaving])
		}
		if got := strings.Join(words, " "); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestOnlyAStoppingNodeKeepsAnAddressWhileUnready(t *testing.T) {
	node := threeNodes()[0]
	node.report.Unready = "set aside"
	node.report.Machine.Held = []string{first}
	for _, node.closing = range []bool{false, true} {
		if node.mayKeep(first) != node.closing {
			t.Errorf("closing is %t, and mayKeep is not", node.closing)
		}
	}
}

func TestDescribeCountsHolders(t *testing.T) {
	nodes := threeNodes()
	for i, want := range []string{"unheld [] true", "held [a] false", "contested [a b] true"} {
		shown := describe(&proto.FloatingAddress{Address: first, NodeId: "a"}, nodes)
		if got := fmt.Sprintf("%s %v %t", shown.State, shown.Holders, shown.Problem != ""); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		nodes[i].report.Machine.Held = []string{first}
	}
}

func TestALeaderThatHearsNobodyDoubtsItself(t *testing.T) {
	nodes := threeNodes()
	for i, want := range []bool{false, true} {
		if nodes[i].silent = true; nodes.hearsNobody() != want {
			t.Errorf("wrong with %d silent nodes", i+1)
		}
	}
}

func TestNodesThatCannotHoldAreNamed(t *testing.T) {
	nodes := append(threeNodes(), member{name: "witness", witness: true}, member{name: "dead", silent: true})
	nodes[0].report.Machine.Held = []string{first}
	nodes[1].report = nil
	failing(2)(nodes)
	record := &proto.FloatingAddress{Address: first, NodeId: "a"}
	notes := nodes.notes([]addresses.FloatingAddress{describe(record, nodes)})
	if len(notes) != 2 || !strings.Contains(notes[0], "node b has no address helper") || !strings.Contains(notes[1], "avoids node c") {
		t.Errorf("the notes are %q", notes)
	}
	failing(0)(nodes)
	if shown := describe(record, nodes); !shown.Unserved || shown.Problem == "" || nodes[0].mayKeep(first) {
		t.Errorf("an address that fails at its holder is %+v", shown)
	}
}
