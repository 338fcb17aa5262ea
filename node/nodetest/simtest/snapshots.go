package simtest

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

var snapshotKinds = []kind{
	{name: "take snapshots", weight: 3, take: (*step).takeSnapshots},
	{name: "restore snapshots", weight: 2, take: (*step).restoreSnapshots},
}

// snapshot has the disks of a machine as they were.
type snapshot struct {
	volumes []*volume
	taken   moment
	// sound says that the site had neither damage nor faults then.
	sound bool
}

// forgetSnapshots is for a site whose members or role change. An operator would not go back beyond that.
func (s *site) forgetSnapshots() {
	for _, m := range s.machines {
		m.keep(nil)
	}
}

func (m *machine) keep(latest *snapshot) {
	if m.snapshot != nil {
		m.world.discard(m.snapshot.volumes)
	}
	m.snapshot = latest
}

// takeSnapshots copies the disks of all machines of a site, at once or one after the other.
func (s *step) takeSnapshots() {
	at := s.dice.oneOf(s.primary, s.primary, cmp.Or(s.standby, s.primary))
	longestGap := s.dice.oneOf(0, 10*time.Second, time.Minute)
	machines := slices.Clone(at.machines)
	s.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	s.spawn(func() {
		s.rest()
		taken := s.now()
		for _, m := range machines {
			if m.isFree() && m.floods == 0 && at.restore == nil && !s.closing {
				m.keep(&snapshot{s.clone(m.volumes), taken, len(at.damaged) == 0 && s.faults == 0})
				s.tell("%s", m.name)
			}
			if longestGap > 0 {
				s.await(s.between(0, longestGap), func() bool { return s.closing })
				s.rest()
				taken = s.now()
			}
		}
	})
}

// restoreSnapshots takes one machine of a site back to its snapshot, or all that have one.
func (s *step) restoreSnapshots() {
	first := s.victim()
	if first == nil || s.moving || first.snapshot == nil || len(first.site.machines) < 3 {
		return
	}
	at := first.site
	machines := []*machine{first}
	if at == s.primary && s.chance(60) {
		machines = those(at.machines, func(m *machine) bool { return m.isFree() && m.snapshot != nil })
	}
	slices.SortFunc(machines, func(a, b *machine) int { return cmp.Compare(b.snapshot.taken, a.snapshot.taken) }) // The manual starts the newest first.
	newest, oldest := machines[0].snapshot, machines[len(machines)-1].snapshot
	isHarmless := len(machines) == 1 && s.faults == 0 && time.Since(s.lastFault) > 10*time.Second && !at.isDamagedBeside(first)
	isConsistent := len(machines) == len(at.machines) && newest.taken == oldest.taken && oldest.sound
	if !isHarmless && (at != s.primary || s.pair.promoting) {
		return
	}
	snapshots := map[*machine]*snapshot{}
	for _, m := range machines {
		snapshots[m] = m.snapshot
		m.snapshot = nil
		at.noteDamage(m)
	}
	if !isHarmless {
		s.moving = true
		at.rolledBack = true
		at.forgetSnapshots()
	}
	rollBack := sync.OnceFunc(func() {
		if !isHarmless {
			s.loseWrites(oldest.taken)
			s.moving = false
		}
		s.harm(machines, !isHarmless && !isConsistent, func() {
			for _, m := range machines {
				m.install(snapshots[m].volumes)
			}
		})
	})
	s.outage(machines, func(m *machine) func() {
		switchOn := s.switchOff(m)
		return func() {
			rollBack()
			switchOn()
		}
	})
}
