package simtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
)

var outageKinds = []kind{
	{name: "kill", weight: 4, take: (*step).kill},
	{name: "power failure", weight: 4, take: (*step).failPower},
	{name: "power failure of a site", weight: 1, take: (*step).failPowerOfSite},
	{name: "restart", weight: 2, take: (*step).restart},
	{name: "start alone", weight: 1, take: (*step).startAlone},
}

var linkKinds = []kind{
	{name: "cut off a machine", weight: 3, take: (*step).cutOffMachine},
	{name: "cut a link", weight: 3, take: (*step).cutLink},
	{name: "split a site", weight: 1, take: (*step).splitSite},
	{name: "cut off a site", weight: 2, take: (*step).cutOffSite},
	{name: "slow links", weight: 2, take: (*step).slowLinks},
	{name: "reset connections", weight: 1, take: (*step).resetLinks},
	{name: "silent names", weight: 2, take: (*step).silenceNames},
}

// maxFaults is how many faults overlap at most. With more, a site would seldom work.
const maxFaults = 2

// victim returns a machine for a new fault, mostly at the primary; nil for none.
func (s *step) victim() *machine {
	at := s.dice.oneOf(append(s.sites(), s.primary)...)
	if s.faults >= maxFaults {
		return nil
	}
	return s.dice.oneOf(those(at.machines, (*machine).isFree)...)
}

// last has a fault last for a drawn time, or until the closing checks. It troubles some machines until end returns.
func (s *step) last(what string, troubled []*machine, begin func() (end func())) {
	duration := s.between(time.Second, s.dice.oneOf(10*time.Second, 40*time.Second, 100*time.Second, 150*time.Second))
	s.tell("%s for %s", what, duration.Round(time.Second))
	pass := s.trouble(troubled)
	s.spawn(func() {
		end := begin()
		s.await(duration, func() bool { return s.closing })
		end()
		s.say("#%d has ended", s.number)
		pass()
	})
}

// trouble counts a fault of some machines, until it passes.
func (w *world) trouble(troubled []*machine) (pass func()) {
	troubled = slices.Clone(troubled)
	count := func(by int) {
		w.faults += by
		w.lastFault = time.Now()
		for _, m := range troubled {
			m.troubles += by
			m.hasHadFault = true
		}
	}
	count(1)
	calm := w.stir()
	return func() {
		count(-1)
		calm()
	}
}

// outage has machines stay down for a while. takeDown returns what to do before the machine starts again.
func (s *step) outage(machines []*machine, takeDown func(*machine) (prepare func())) {
	if len(machines) == 0 || machines[0] == nil {
		return
	}
	setHeld(machines, true)
	s.last(namesOf(machines), machines, func() func() {
		prepare := map[*machine]func(){}
		for _, m := range machines {
			s.spawn(func() { prepare[m] = takeDown(m) })
		}
		s.await(time.Hour, func() bool { return len(prepare) == len(machines) })
		return func() {
			for _, m := range machines {
				prepare[m]()
				m.start()
				m.held = false
				s.sleep(s.between(0, 3*time.Second))
			}
		}
	})
}

func namesOf(machines []*machine) (names string) {
	for _, m := range machines {
		names += " " + m.name
	}
	return names[min(1, len(names)):]
}

func (s *step) kill() {
	s.outage([]*machine{s.victim()}, func(m *machine) func() {
		m.kill(nil)
		return func() {}
	})
}

func (s *step) restart() { s.stopForAWhile(s.victim()) }

func (s *step) failPower() { s.outage([]*machine{s.victim()}, s.switchOff) }

func (s *step) failPowerOfSite() {
	if m := s.victim(); m != nil {
		s.outage(those(m.site.machines, (*machine).isFree), s.switchOff)
	}
}

// switchOff has a machine fall silent and lose what was not synced. Its peers learn of that only when it is back.
func (s *step) switchOff(m *machine) (switchOn func()) {
	heal := s.separate([]*host{m.host}, m.others())
	m.kill(s.loseUnsynced)
	return heal
}

func (s *step) cutOffMachine() {
	if m := s.victim(); m != nil {
		s.last(m.name, []*machine{m}, func() func() { return s.separate([]*host{m.host}, m.others()) })
	}
}

// cutLink cuts one or both directions between two nodes.
func (s *step) cutLink() {
	m := s.victim()
	if m == nil {
		return
	}
	other := s.dice.oneOf(m.site.machines...)
	cut, direction := s.separate, " and "
	if s.chance(50) {
		cut, direction = s.cut, " to "
	}
	if other != m {
		s.last(m.name+direction+other.name, []*machine{m}, func() func() { return cut([]*host{m.host}, []*host{other.host}) })
	}
}

// splitSite separates two parts of a site, which clients still reach.
func (s *step) splitSite() {
	m := s.victim()
	if m == nil || len(m.site.machines) == 1 {
		return
	}
	hosts := m.site.hosts()
	border := 1 + s.IntN(len(hosts)-1)
	minority := m.site.machines[:border]
	if 2*border > len(hosts) {
		minority = m.site.machines[border:]
	}
	s.last(namesOf(minority), minority, func() func() { return s.separate(hosts[:border], hosts[border:]) })
}

// cutOffSite separates a site from all other servers. It must serve its clients as before.
func (s *step) cutOffSite() {
	m := s.victim()
	if m == nil {
		return
	}
	inside := m.site.hosts()
	outside := those(s.hosts, func(h *host) bool { return h != s.clients && !slices.Contains(inside, h) })
	if len(outside) > 0 {
		s.last(m.site.name, nil, func() func() { return s.separate(inside, outside) })
	}
}

func (s *step) slowLinks() {
	m := s.victim()
	if m == nil || s.slowed {
		return
	}
	s.slowed = true
	slow := nettest.Speed{Delay: s.between(5*time.Millisecond, 200*time.Millisecond), BytesPerSecond: s.dice.oneOf(0, 128<<10, 1<<20)}
	s.last(fmt.Sprintf("%s has %s and %d bytes a second", m.name, slow.Delay.Round(time.Millisecond), slow.BytesPerSecond), []*machine{m}, func() func() {
		m.setSpeed(slow)
		return func() {
			m.setSpeed(lan)
			s.slowed = false
		}
	})
}

func (s *step) resetLinks() {
	if m := s.victim(); m != nil {
		s.tell("%s", m.name)
		s.lastFault = time.Now()
		s.network.Reboot(m.name)
	}
}

// silenceNames silences the name server of a site. That troubles no machine, since serving must not depend on it.
func (s *step) silenceNames() {
	m := s.victim()
	if m == nil {
		return
	}
	hosts := m.site.hosts()
	count := func(by int32) {
		for _, h := range hosts {
			h.silentNames.Add(by)
		}
	}
	s.last(m.site.name, nil, func() func() {
		count(1)
		return func() { count(-1) }
	})
}
