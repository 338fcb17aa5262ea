package simtest

import (
	"errors"
	"slices"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

var memberKinds = []kind{
	{name: "add a node", weight: 2, take: (*step).addNode, routes: []string{cluster.CreateJoinToken.ID}},
	{name: "a removed node returns", weight: 1, take: (*step).bringBackRemoved},
	{name: "drain", weight: 3, take: (*step).drain, routes: []string{cluster.DrainNode.ID}},
}

func (s *step) addNode() {
	if len(s.primary.machines) < maxMachines {
		s.tell("%s", told(s.grow(s.primary)))
	}
}

// grow has a new machine join a site.
func (s *step) grow(at *site) error {
	token, err := s.joinToken(s.node(at))
	if err != nil || !slices.Contains(s.sites(), at) {
		return errors.Join(err, errors.New("no machine joins"))
	}
	m := s.newMachine(s.dice, at)
	s.say("%s joins %s", m.name, at.name)
	at.noteDamage(m)
	at.forgetSnapshots()
	m.prepareJoin(token)
	m.start()
	return nil
}

// joinAgain restarts a machine that is no member yet, with a new token.
func (s *step) joinAgain(m *machine) error {
	token, err := s.joinToken(s.node(m.site))
	if err != nil {
		return err
	}
	m.prepareJoin(token)
	return s.restartNow(m)
}

// bringBackRemoved starts a removed node with its old disks and a new token.
func (s *step) bringBackRemoved() {
	at := s.primary
	token, err := s.joinToken(s.node(at))
	m := s.dice.oneOf(those(at.former, func(m *machine) bool { return m.hasJoined() && !m.held })...)
	if err != nil || m == nil || at != s.primary || len(at.machines) == maxMachines {
		return
	}
	s.tell("%s", m.name)
	at.former = those(at.former, func(other *machine) bool { return other != m })
	at.machines = append(at.machines, m)
	at.noteDamage(m)
	at.forgetSnapshots()
	m.retired, m.mayBeRemoved, m.needsRescue = false, false, false
	m.install(s.clone(m.volumes)) // Its last process may not have ended yet.
	m.prepareJoin(token)
	m.start()
}

// drain begins or cancels a drain. The status offers the node's removal once it is empty.
func (s *step) drain() {
	m := s.node(s.primary)
	in := cluster.DrainInput{Node: m.name, Cancel: s.chance(20)}
	if len(s.primary.machines) > 3 {
		m.isDrained = true
		c := s.operator(s.primary)
		s.tell("%s, cancel %t, %s: %s", in.Node, in.Cancel, c, told(s.request(c, cluster.DrainNode, in)()))
	}
}

// remove takes a node out without --force. If fewer than three are left, a new one joins.
func (s *step) remove(m *machine) error {
	at := m.site
	if len(at.machines) < 3 || s.isLeftAlone(at) && !m.isDrained {
		return errAvoided
	}
	m.mayBeRemoved = true
	removal, err := s.world.call(s.operator(at), cluster.RemoveNode, cluster.RemoveNodeInput{Node: m.name})
	if err != nil {
		return err
	}
	if !removal.Removed {
		return errors.New(removal.Refusal)
	}
	at.noteDamage(m)
	m.retire()
	if len(at.machines) < 3 {
		return s.grow(at)
	}
	return nil
}

// stopForAWhile reports whether the node could be stopped.
func (s *step) stopForAWhile(m *machine) bool {
	if m == nil || !m.isFree() {
		return false
	}
	s.outage([]*machine{m}, func(m *machine) func() {
		m.stop()
		return func() {}
	})
	return true
}
