package addresses

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// silentAfter is the silence from which a node gets no addresses.
	silentAfter = 3 * time.Second
	// grace is how long a holder must have been silent in that sense, or unfit otherwise, before it loses an address.
	grace = 2 * time.Second
)

// member is what is known of a node.
type member struct {
	id, name                 string
	silent, closing, witness bool
	// report is nil if the node is silent or has no helper.
	report *proto.AddressReport
	// clientFaults says by address why clients fail while this node holds it.
	clientFaults map[string]string
	// reached says that probes get through to it.
	reached bool
}

type members []member

// obstacle returns why the node can't take an address; empty if it can.
func (m member) obstacle(address string) string {
	machine := m.report.GetMachine()
	switch {
	case m.silent:
		return "it does not answer"
	case machine == nil:
		return "the service atoll-address does not run there"
	case !within(machine.Allowed, address):
		return "its helper allows only " + strings.Join(machine.Allowed, ", ") + ", so change ALLOW in /etc/default/atoll-address and restart it"
	case !within(machine.Subnets, address):
		return "no subnet of its working interfaces contains the address"
	case slices.Contains(machine.Own, address):
		return "the address is one of its own"
	case machine.Faults[address] != "":
		return machine.Faults[address]
	}
	return m.report.Unready
}

func (m member) holds(address string) bool {
	return slices.Contains(m.report.GetMachine().GetHeld(), address)
}

// mayKeep reports whether an address can stay. A node that stops keeps it until its transfers have ended.
func (m member) mayKeep(address string) bool {
	return m.obstacle(address) == "" && m.clientFaults[address] == "" || m.closing && m.holds(address)
}

func within(subnets []string, address string) bool {
	ip, _ := netip.ParseAddr(address) // No subnet contains what is malformed.
	return slices.ContainsFunc(subnets, func(text string) bool {
		subnet, err := netip.ParsePrefix(text)
		return err == nil && subnet.Contains(ip)
	})
}

// byID returns the zero member for a node that is none.
func (all members) byID(id string) member {
	if i := slices.IndexFunc(all, func(m member) bool { return m.id == id }); i >= 0 {
		return all[i]
	}
	return member{}
}

// hearsNobody reports whether all other nodes seem silent. A leader has followers, so the fault is then in its own network.
func (all members) hearsNobody() bool {
	heard := slices.DeleteFunc(slices.Clone(all), func(m member) bool { return m.silent })
	return len(all) > 2 && len(heard) < 2
}

// eligible returns the nodes that can take an address, apart from the one with that id.
func (all members) eligible(address, except string) members {
	return slices.DeleteFunc(slices.Clone(all), func(m member) bool { return m.id == except || m.obstacle(address) != "" })
}

// serving returns those of the nodes at which clients would be served.
func (all members) serving(address string) members {
	return slices.DeleteFunc(slices.Clone(all), func(m member) bool { return m.clientFaults[address] != "" })
}

// heirs returns the nodes to which an address may move. A node at which clients have failed is better only than no holder, and
// such a holder gives way only to a node that is known to do better.
func (all members) heirs(address string, holder member) members {
	eligible := all.eligible(address, holder.id)
	serving := eligible.serving(address)
	switch {
	case holder.obstacle(address) == "" && holder.clientFaults[address] != "":
		return slices.DeleteFunc(serving, func(m member) bool { return !m.reached })
	case len(serving) > 0:
		return serving
	}
	return eligible
}

// obstacles says for each node why it can't take an address.
func (all members) obstacles(address string) string {
	var reasons []string
	for _, m := range all {
		if reason := m.obstacle(address); reason != "" {
			reasons = append(reasons, m.name+": "+reason)
		}
	}
	return strings.Join(reasons, "; ")
}

// assign returns the next assignment. lost has the addresses whose holders have used up their grace. An address that no other node can
// take stays where it is.
func assign(current *proto.FloatingAddresses, nodes members, lost map[string]bool) *proto.FloatingAddresses {
	next := pb.CloneOf(current)
	for _, record := range next.Addresses {
		holder := nodes.byID(record.NodeId)
		free := holder.id == "" || lost[record.Address] || slices.Contains(holder.report.GetVacated(), record.Address)
		if heirs := nodes.heirs(record.Address, holder); free && len(heirs) > 0 {
			record.NodeId = slices.MinFunc(heirs, func(a, b member) int { return load(next, a.id, record) - load(next, b.id, record) }).id
		}
		record.Leaving = false
	}
	// Only one address at a time moves for balance, so that the others take its clients meanwhile.
	for _, record := range next.Addresses {
		record.Leaving = slices.ContainsFunc(nodes.eligible(record.Address, record.NodeId).serving(record.Address), func(m member) bool {
			return m.report.Settled && load(next, m.id, record)+1 < load(next, record.NodeId, record)
		})
		if record.Leaving {
			break
		}
	}
	return next
}

// load counts a node's addresses in the family of like. Each family is spread by itself, since a client uses only one.
func load(all *proto.FloatingAddresses, nodeID string, like *proto.FloatingAddress) (count int) {
	for _, record := range all.Addresses {
		if record.NodeId == nodeID && strings.Contains(record.Address, ":") == strings.Contains(like.Address, ":") {
			count++
		}
	}
	return count
}
