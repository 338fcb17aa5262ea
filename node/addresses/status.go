package addresses

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/proto"
)

// Local describes the addresses by this node's state and the last heartbeats.
func (s *Service) Local() (all []addresses.FloatingAddress, _ error) {
	current, err := s.Store.LocalFloatingAddresses()
	nodes := s.members()
	for _, record := range current.GetAddresses() {
		all = append(all, describe(record, nodes))
	}
	return all, err
}

func describe(record *proto.FloatingAddress, nodes members) addresses.FloatingAddress {
	address, assigned := record.Address, nodes.byID(record.NodeId)
	shown := addresses.FloatingAddress{Address: address, State: "held", Node: assigned.name, Holders: []string{}}
	rival := ""
	for _, m := range nodes {
		if m.holds(address) {
			shown.Holders = append(shown.Holders, m.name)
			rival = m.report.Machine.Rivals[address]
		}
	}
	if len(shown.Holders) == 1 && rival != "" {
		shown.Holders = append(shown.Holders, rival)
	}
	switch {
	case len(shown.Holders) > 1:
		shown.State = "contested"
		shown.Problem = fmt.Sprintf("floating address %s is held by %s, so connections to it can break: if this lasts, take it off the other machine",
			address, strings.Join(shown.Holders, " and "))
	case len(shown.Holders) == 0:
		shown.State = "unheld"
		shown.Unserved = true
		reason := "the leader moves it within seconds if the cluster has a quorum"
		if len(nodes.eligible(address, "")) == 0 {
			reason = "no node can take it (" + nodes.obstacles(address) + ")"
		}
		shown.Problem = fmt.Sprintf("floating address %s has no holder that answers: %s", address, reason)
	case assigned.holds(address) && assigned.clientFaults[address] != "":
		shown.Unserved = true
		shown.Problem = fmt.Sprintf("floating address %s does not work on node %s: %s", address, assigned.name, assigned.clientFaults[address])
	case record.Leaving || assigned.closing || !assigned.holds(address):
		shown.State = "moving"
	}
	return shown
}

// Problems returns the lines for the status.
func (s *Service) Problems(context.Context) (problems, notes []string, err error) {
	all, err := s.Local()
	nodes := s.members()
	for _, shown := range all {
		if shown.Problem != "" {
			problems = append(problems, shown.Problem)
		} else if able := nodes.eligible(shown.Address, ""); len(able) == 1 && len(nodes) > 1 {
			notes = append(notes, fmt.Sprintf("only node %s can hold floating address %s (%s)", able[0].name, shown.Address, nodes.obstacles(shown.Address)))
		}
		if name := s.nodeAt(shown.Address); name != "" {
			problems = append(problems, fmt.Sprintf("node %s has floating address %s in cluster.address or registry.url: give it one that stays",
				name, shown.Address))
		}
	}
	return problems, append(notes, nodes.notes(all)...), err
}

// notes names the nodes that hold fewer addresses than they should.
func (all members) notes(floating []addresses.FloatingAddress) (notes []string) {
	for _, m := range all {
		if len(floating) > 0 && m.report == nil && !m.silent && !m.witness {
			notes = append(notes, fmt.Sprintf("node %s has no address helper, so it holds no floating address: "+
				"run 'systemctl enable --now atoll-address' there (docs/addresses.md)", m.name))
		}
		for _, shown := range floating {
			if fault := m.clientFaults[shown.Address]; fault != "" && !shown.Unserved && m.obstacle(shown.Address) == "" {
				notes = append(notes, fmt.Sprintf("floating address %s avoids node %s: %s", shown.Address, m.name, fault))
			}
		}
	}
	return notes
}

// nodeAt returns the name of the node that others expect at an address; empty for none.
func (s *Service) nodeAt(address string) string {
	isAddress := func(host string) bool { return net.ParseIP(address).Equal(net.ParseIP(host)) }
	for _, node := range s.Peers.Members() {
		if host, _, err := net.SplitHostPort(node.ClusterAddress); err == nil && isAddress(host) {
			return node.Name
		}
		if registry, err := url.Parse(node.RegistryUrl); err == nil && isAddress(registry.Hostname()) {
			return node.Name
		}
	}
	return ""
}

// Export sets the metrics.
func (s *Service) Export(out scrape.Output) {
	holders := out.Gauge("atoll_address_holders", "Machines that hold a floating address, as far as this node knows. It should be 1.", "address")
	all, _ := s.Local() // The status reports a state that can't be read.
	for _, shown := range all {
		holders.Set(float64(len(shown.Holders)), shown.Address)
		out.Gauge("atoll_address_unserved", "1 if clients can't connect to a floating address, whether it has a holder or not.", "address").
			SetBool(shown.Unserved, shown.Address)
	}
}
