package simtest

import (
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
	"github.com/atollregistry/atoll/node/recovery"
)

// loseQuorum has most machines of the primary die with their disks. The operator recovers the others, and starts new ones.
func (s *step) loseQuorum() {
	at := s.primary
	if !s.awaitQuiet() {
		return
	}
	if s.scheduledBackups && s.request(bySocket(s.node(at)), backups.BackUpNow, api.None{})() == nil {
		s.sleep(5 * time.Second)
	}
	replicated := s.now()
	if s.persist(10*time.Second, func() error { return s.compareHashes(at) }) != nil || !s.awaitQuiet() {
		return
	}
	machines := slices.Clone(at.machines)
	s.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	left, dead := machines[:(len(machines)-1)/2], machines[(len(machines)-1)/2:]
	s.tell("%s are left, and %s die", namesOf(left), namesOf(dead))
	s.moving = true
	setHeld(machines, true)
	end := s.trouble(machines)
	for _, m := range dead {
		m.kill(nil)
	}
	for _, m := range left {
		m.stop()
	}
	at.forgetSnapshots()
	s.loseWrites(replicated)
	s.harm(dead, true, func() {
		for _, m := range dead {
			m.installNewDisks()
		}
	})
	s.insist(okMeansServed, 0, func() error { return s.recoverNodes(left) })
	s.replaceDead(left[0], dead)
	end()
	setHeld(machines, false)
	s.moving = false
}

// recoverNodes runs 'atoll cluster recover' on the first machine and with --rejoin on the others, and starts each.
func (s *step) recoverNodes(machines []*machine) (err error) {
	var cluster string
	for _, m := range machines {
		s.unlocked(func() {
			var r *recovery.Recovery
			if r, err = recovery.OpenRecovery(m.config, cluster != "", s.logger()); err != nil {
				return
			}
			if cluster == "" {
				cluster, err = r.Recover(func(string) {})
			} else {
				err = r.Rejoin(cluster, func(string) {})
			}
			err = errors.Join(err, r.Close())
		})
		if err != nil {
			return err
		}
		m.start()
	}
	return nil
}

// replaceDead starts new machines under the names of the dead ones.
func (s *step) replaceDead(leader *machine, dead []*machine) {
	for _, m := range dead {
		s.insist(okMeansServed, patience, func() error {
			token, err := s.joinToken(leader)
			m.prepareJoin(token)
			return err
		})
		m.start()
	}
}
