package simtest

import (
	"hash/crc32"
	"os"
	"path/filepath"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node"
)

var diskKinds = []kind{
	{name: "rot", weight: 5, take: (*step).rot},
	{name: "replacements rot", weight: 2, take: (*step).rotReplacements},
	{name: "start with an empty mount point", weight: 1, take: (*step).startWithoutDisk},
	{name: "damaged metadata", weight: 2, take: (*step).damageMetadata},
	{name: "disk leaves", weight: 2, take: (*step).unmountDisk},
	{name: "full disk", weight: 2, take: (*step).fillDisk},
	{name: "machine dies with its disks", weight: 1, take: (*step).replaceMachine},
}

// victimOfDamage returns a machine that may lose shards, and whether another one has; nil for none.
func (s *step) victimOfDamage() (m *machine, isSecond bool) {
	m = s.victim()
	if m == nil || len(m.site.machines) < 3 {
		return nil, false
	}
	return m, m.site.isDamagedBeside(m)
}

// rot changes a byte in some shards of a machine, and tells nobody.
func (s *step) rot() {
	s.rest()
	m, isSecond := s.victimOfDamage()
	if m == nil {
		return
	}
	percent := s.dice.oneOf(10, 30, 100)
	hit := those(files(m.volumes, shardFiles), func(string) bool { return s.chance(percent) })
	s.rotFiles([]*machine{m}, hit, isSecond)
}

func (s *step) rotFiles(machines []*machine, paths []string, beyondPromise bool) {
	if len(paths) == 0 {
		return
	}
	at := machines[0].site
	if at.rotten == nil {
		at.rotten = map[string][]uint32{}
	}
	s.tell("%d shards of %s", len(paths), namesOf(machines))
	s.harm(machines, beyondPromise, func() {
		for _, path := range paths {
			name := filepath.Base(path)
			at.rotten[name] = append(at.rotten[name], s.changeByte(path))
		}
	})
}

// rotReplacements keeps a machine away until its shards are rebuilt. Before it returns, the other copies of its small layers rot, so
// that its replaced shards are the last ones.
func (s *step) rotReplacements() {
	for range 3 { // No backup and no cache has these yet.
		s.pushBuild(s.clientOf(s.node(s.primary), "blue/app", s.admin), s.newImage(s.newLayer(s.dice, 40<<10)), 0)
	}
	m, _ := s.victimOfDamage()
	if m == nil {
		return
	}
	m.held = true
	pass := s.trouble([]*machine{m})
	s.tell("%s is away", m.name)
	s.spawn(func() {
		switchOn := s.switchOff(m)
		s.await(s.downAfter+20*time.Second, func() bool { return s.closing })
		s.noteLosses(m.site, func() { s.emptyCaches(m.site) })
		others := those(m.site.machines, func(other *machine) bool { return other != m })
		var hit []string
		for _, path := range those(files(m.volumes, shardFiles), isWholeCopy) {
			origin := filepath.Base(path)[:2*layout.OriginBytes]
			for _, other := range others {
				hit = append(hit, files(other.volumes, "shards/??/"+origin+"*")...)
			}
		}
		s.rotFiles(others, hit, true)
		switchOn()
		m.start()
		m.held = false
		pass()
		s.await(2*s.sweepGrace, func() bool { return len(hit) == 0 }) // The closing checks would find the rot before a sweep.
	})
}

// startWithoutDisk starts a node while its first disk is not mounted. The operator then mounts it, and restarts the node.
func (s *step) startWithoutDisk() {
	m := s.victim()
	if m == nil || len(m.site.machines) < 3 {
		return
	}
	token, err := s.world.call(bySocket(m), cluster.CreateJoinToken, cluster.CreateJoinTokenInput{TTL: "2h", Uses: "1"})
	if err == nil && s.chance(50) { // Many nodes have a token that has ended.
		err = s.request(bySocket(m), cluster.RevokeJoinToken, cluster.RevokeJoinTokenInput{ID: token.ID})()
	}
	if err != nil || !m.isFree() || m.site.isDamagedBeside(m) || !m.hasJoined() {
		return
	}
	m.site.noteDamage(m) // What it stores meanwhile goes with the mount point.
	s.outage([]*machine{m}, func(m *machine) func() {
		m.stop()
		mounted := m.volumes[0]
		s.must(mounted.moveTo(scratchFolder(s.name("unmounted"))))
		m.prepareJoin(token.Token)
		p := m.run((*node.Node).Run)
		p.stopped = true // It may give up.
		return func() {
			m.unplug()
			s.await(endTimeout, func() bool { return p.ended })
			m.site.noteDamage(m)
			s.must(os.RemoveAll(m.config.Home()))
			s.must(mounted.moveTo(m.mountPoint(0)))
		}
	})
}

// changeByte changes a file in place, and returns its new checksum.
func (s *step) changeByte(path string) uint32 {
	content, err := os.ReadFile(path)
	s.must(err)
	at := s.IntN(len(content))
	content[at]++
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	s.must(err)
	defer file.Close()
	_, err = file.WriteAt(content[at:at+1], int64(at))
	s.must(err)
	return crc32.ChecksumIEEE(content)
}

// damageMetadata destroys the beginning of a stopped node's state or log. Only systemd comes to help.
func (s *step) damageMetadata() {
	m := s.victim()
	if m == nil || len(m.site.machines) < 3 || len(m.site.damaged) > 0 || m.site.hasLockedOut() { // A second lost voter could cost the quorum for good.
		return
	}
	name := s.dice.oneOf("state/state.db", "raft/raft.db")
	m.site.noteDamage(m)
	s.outage([]*machine{m}, func(m *machine) func() {
		switchOn := s.switchOff(m)
		file, err := os.OpenFile(filepath.Join(m.volumes[0].path, homeFolder, name), os.O_WRONLY, 0)
		s.must(err)
		defer file.Close()
		_, err = file.Write(make([]byte, 2*os.Getpagesize()))
		s.must(err)
		s.tell("%s of %s", name, m.name)
		m.hasLostMetadata = true
		return func() {
			m.site.noteDamage(m)
			switchOn()
		}
	})
}

// unmountDisk takes the second disk of a machine away, and brings it back. The node may be restarted without it.
func (s *step) unmountDisk() {
	m, isSecond := s.victimOfDamage()
	if m == nil || len(m.volumes) < 2 {
		return
	}
	m.held = true
	s.harm([]*machine{m}, isSecond, func() {})
	s.last(m.name, []*machine{m}, func() func() {
		s.rest()
		s.must(m.volumes[1].moveTo(scratchFolder(s.name("unmounted"))))
		if s.chance(30) && m.runs() && !m.process.ended {
			m.stop()
			m.start()
		}
		return func() {
			s.must(m.volumes[1].moveTo(m.mountPoint(1)))
			m.site.noteDamage(m)
			m.held = false
		}
	})
}

// fillDisk has other programs take all or nearly all of a disk, on one machine or on all of a site.
func (s *step) fillDisk() {
	first := s.victim()
	if first == nil {
		return
	}
	machines := []*machine{first}
	if s.chance(25) {
		machines = those(first.site.machines, (*machine).isFree)
	}
	name := s.name("flood")
	left := s.dice.oneOf[int64](0, 0, 1<<20, 12<<20)
	s.rest()
	for _, m := range machines {
		s.noteLosses(m.site, func() { m.floods++ })
		s.must(s.dice.oneOf(m.volumes...).fill(name, func(int64) int64 { return left }))
	}
	s.last(namesOf(machines), machines, func() func() {
		return func() {
			s.await(time.Hour, func() bool { return s.killing == 0 }) // Copies that are not installed yet have the file too.
			for _, m := range machines {
				m.free(name)
				m.floods--
				m.flooded = time.Now()
			}
		}
	})
}

// replaceMachine destroys the disks of a machine. An operator then starts it with new ones, under its old name.
func (s *step) replaceMachine() {
	m := s.victim()
	if m == nil {
		return
	}
	// The loss of a second voter could cost the quorum for good.
	token, err := s.joinToken(s.node(m.site))
	if err != nil || !m.isFree() || m.site.isDamagedBeside(m) || m.site.hasLockedOut() || len(m.site.machines) < 3 {
		return
	}
	m.site.noteDamage(m)
	m.site.forgetSnapshots()
	s.outage([]*machine{m}, func(m *machine) func() {
		switchOn := s.switchOff(m)
		s.harm([]*machine{m}, false, m.installNewDisks)
		m.prepareJoin(token)
		return func() {
			m.site.noteDamage(m)
			m.site.forgetSnapshots()
			switchOn()
		}
	})
}
