package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/metadata/seal"
)

var sealKinds = []kind{
	{name: "turn sealing on", weight: 1, take: (*step).turnSealingOn},
	{name: "rotate the seal key", weight: 3, take: (*step).rotateSealKey, routes: []string{keys.RotateSealKey.ID}},
}

// sealFile returns the key file that the machines of a site share; empty while they have none.
func (w *world) sealFile(at *site) string {
	if w.sealed && !at.open && at.sealFile == "" {
		at.sealFile = scratchFolder("seal-" + at.name)
		w.addSealKey(at)
	}
	return at.sealFile
}

// addSealKey keeps the old ones, which snapshots and backups need.
func (w *world) addSealKey(at *site) {
	_, line := seal.NewKeyLine()
	at.sealKeys += line
	w.sealKeys += line
	w.must(os.WriteFile(at.sealFile+".new", []byte(at.sealKeys), 0o600))
	w.must(os.Rename(at.sealFile+".new", at.sealFile))
}

// turnSealingOn restarts one node after the other, since each start takes the key from now on.
func (s *step) turnSealingOn() {
	if s.sealed || s.moving {
		return
	}
	s.sealed = true
	s.tell("at all sites")
	for _, at := range those(s.sites(), func(at *site) bool { return !at.open }) {
		s.spawn(func() {
			for _, m := range slices.Clone(at.machines) {
				s.await(time.Hour, func() bool { return !m.held && s.faults < 2 })
				if m.config.SealKeyFile == "" && s.stopForAWhile(m) {
					s.await(time.Hour, func() bool { return !m.held })
				}
			}
		})
	}
}

func (s *step) rotateSealKey() {
	at := s.dice.oneOf(s.primary, cmp.Or(s.standby, s.primary))
	if at.sealFile == "" {
		return
	}
	s.addSealKey(at)
	c := s.operator(at)
	s.tell("%s: %s", c, told(s.request(c, keys.RotateSealKey, api.None{})()))
}

// checkSealed fails until every node has all its secrets under the one key in use, and can open them.
func (s *step) checkSealed(at *site) error {
	for _, m := range those(at.machines, func(*machine) bool { return at.sealFile != "" }) {
		status, err := s.world.call(bySocket(m), keys.GetSealing, api.None{})
		if err != nil || !status.Settled || len(status.Lost) > 0 {
			return errors.Join(err, fmt.Errorf("the sealing at %s is %+v", m.name, status))
		}
	}
	return nil
}
