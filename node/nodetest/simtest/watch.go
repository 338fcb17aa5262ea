package simtest

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

const (
	// The canary is an image that the watch pulls and pushes anew. The ledger does not follow it.
	canaryRepository, canaryTag = "canary/app", "latest"
	watchEvery                  = 8 * time.Second
	// noticeTime is how long the status may say ok while clients fail.
	noticeTime = 30 * time.Second
	// recoveryTime is how long a site may serve nobody although only one of its machines has a fault.
	recoveryTime = 40 * time.Second
)

// watch tries a site as a client would, until it is gone or the closing checks begin.
func (w *world) watch(at *site) {
	s := w.unplanned("watch")
	isWatched := func() bool { return slices.Contains(w.sites(), at) && !w.closing }
	for _, check := range []func(*site){s.checkOKIsTrue, s.checkServesDespiteOneFault} {
		w.spawn(func() {
			for ; isWatched(); w.sleep(watchEvery) {
				check(at)
			}
		})
	}
}

// hasCanary reports whether a site must have the canary.
func (w *world) hasCanary(at *site) bool {
	return at.restore == nil && (at == w.primary || at.has != 0) && !w.closing
}

// tryCanary pulls the canary from a node, and at the primary pushes the next one.
func (s *step) tryCanary(m *machine) error {
	c := s.clientOf(m, canaryRepository, s.admin)
	if err := c.pull(canaryTag); err != nil || m.site != s.primary || s.pair.promoting {
		return err
	}
	return c.push(s.dice, canaryTag, s.newImage(s.newLayer(s.dice, s.dice.oneOf(8<<10, 40<<10, 280<<10))))
}

// checkOKIsTrue tries a node that says ok, and keeps at it while it fails.
func (s *step) checkOKIsTrue(at *site) {
	m := s.node(at)
	saysOK := func() bool {
		status, err := s.status(m)
		isUnchecked := len(at.machines) == 1 && m.troubles > 0 // No other node tries the way to it.
		return err == nil && status.Health == cluster.HealthOK && s.hasCanary(at) && !isUnchecked
	}
	for began := time.Now(); saysOK(); s.sleep(2 * time.Second) {
		err := s.tryCanary(m)
		if err == nil {
			s.heal(at)
			return
		}
		// The status may take its time to notice each new fault.
		if failing := min(time.Since(began), time.Since(s.lastFault)); failing > noticeTime && saysOK() {
			s.violate(okMeansServed, "%s has said ok for %s, while its clients fail: %v", m.name, failing.Round(time.Second), err)
		}
	}
}

// checkServesDespiteOneFault reads a tag at some node of a site that has a quorum of sound machines.
func (s *step) checkServesDespiteOneFault(at *site) {
	var err error
	isSound := func(m *machine) bool {
		_, damaged := at.damaged[m]
		return m.troubles == 0 && !damaged && m.runs() && !m.missedRotation()
	}
	isFine := func() bool {
		sound := those(at.machines, isSound)
		if len(at.machines) < 3 || len(sound) < len(at.machines)-1 || len(at.damaged) > 1 || at.overwhelmed || !s.hasCanary(at) {
			return true
		}
		return slices.ContainsFunc(sound, func(m *machine) bool {
			_, _, err = s.clientOf(m, canaryRepository, s.admin).getManifest(canaryTag)
			return err == nil
		})
	}
	// A try can outlast a second fault, so only a time in which no fault has begun or ended counts.
	began := time.Now()
	if !s.await(recoveryTime, isFine) && !isFine() && s.lastFault.Before(began) {
		s.violate(acknowledgedIsServed, "no node of %s has served a tag for %s, although one machine at most has a fault: %v", at.name, recoveryTime, err)
	}
}
