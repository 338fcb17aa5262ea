package simtest

import (
	"errors"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/settings"
)

// This file stops nodes as the manual says, and holds the site to what it has promised before.

var stopKinds = []kind{
	{name: "rolling restart", weight: 2, take: (*step).restartInTurn, alone: true},
	{
		name: "stop a node after a check", weight: 1, take: (*step).stopAfterCheck, alone: true,
		routes: []string{cluster.CheckStop.ID},
	},
	{
		name: "maintenance", weight: 2, take: (*step).maintain, alone: true,
		routes: []string{cluster.BeginMaintenance.ID, cluster.EndMaintenance.ID},
	},
	stopOfAnyNode,
}

var stopOfAnyNode = kind{name: "stop any one node", weight: 2, take: (*step).stopAnyNode, alone: true}

// isNoticed reports whether the status has had its time to notice the last fault.
func (w *world) isNoticed() bool { return time.Since(w.lastFault) > noticeTime }

// awaitNotice mostly waits until a promise of the status can be judged.
func (s *step) awaitNotice() {
	if s.chance(70) {
		s.await(noticeTime+5*time.Second, s.isNoticed)
	}
}

// mayStop asks as 'atoll upgrade check' does.
func (s *step) mayStop(m *machine) bool {
	check, err := s.world.call(bySocket(m), cluster.CheckStop, cluster.CheckStopInput{})
	return err == nil && check.Ready
}

func (s *step) stopAfterCheck() {
	s.awaitNotice()
	if m := s.node(s.primary); s.mayStop(m) {
		s.tryWithout(m, m.name+" says that it may be stopped")
	}
}

func (s *step) maintain() {
	s.awaitNotice()
	m := s.node(s.primary)
	in := cluster.BeginMaintenanceInput{Node: m.name, For: s.dice.oneOf("1m", "3m")}
	begun, err := s.world.call(s.operator(m.site), cluster.BeginMaintenance, in)
	s.tell("%s for %s: %s", m.name, in.For, told(err))
	if err != nil || begun.Until == nil {
		return
	}
	s.tryWithout(m, "the site says that it can do without "+m.name)
	s.spawn(func() {
		s.await(time.Hour, func() bool { return !m.held })
		s.tell("%s ends: %s", m.name,
			told(s.request(s.operator(m.site), cluster.EndMaintenance, cluster.AboutNode{Node: m.name})()))
	})
}

func (s *step) stopAnyNode() {
	s.awaitNotice()
	asked := s.node(s.primary)
	status, err := s.status(asked)
	stopped := s.dice.oneOf(those(asked.site.machines, (*machine).isFree)...)
	if err == nil && stopped != nil && status.Survives != nil && status.Survives.Nodes > 0 {
		s.tryWithout(stopped, asked.name+" says that the site survives "+status.SurvivesText)
	}
}

// tryWithout stops a node for a while. The others must serve, unless the site has a fault that it can't know of, or gets another one.
func (s *step) tryWithout(m *machine, promise string) {
	at := m.site
	knowsItsFaults := func() bool {
		return len(at.damaged) == 0 && !at.overwhelmed && !at.hasLockedOut()
	}
	isJudged := knowsItsFaults() && s.isNoticed() && s.hasCanary(at)
	if !isJudged || !m.isFree() {
		s.stopForAWhile(m)
		return
	}
	s.tell("%s stops, since %s", m.name, promise)
	s.report.Taken[checkOfPromise]++
	m.held = true
	pass := s.trouble([]*machine{m})
	stopped := s.lastFault
	m.stop()
	s.noteLosses(at, func() { s.emptyCaches(at) })
	err := s.persist(recoveryTime, func() error { return s.pullSome(at) })
	if err != nil && knowsItsFaults() && s.lastFault.Equal(stopped) && at == s.primary {
		s.violate(okMeansServed, "%s, but without %s it has failed for %s: %v", promise, m.name, recoveryTime, err)
	}
	m.start()
	m.held = false
	pass()
}

// pullSome reads the newest images at a node without a fault, if there is one.
func (s *step) pullSome(at *site) error {
	m := s.dice.oneOf(those(at.running(), func(m *machine) bool { return m.troubles == 0 })...)
	if m == nil {
		return nil
	}
	errs := []error{s.clientOf(m, canaryRepository, s.admin).pull(canaryTag)}
	tags := those(s.keys, func(k key) bool { return k.kind == ofTag })
	for _, tag := range tags[max(0, len(tags)-6):] {
		_, owed := s.viewOf(at).pull(s.clientOf(m, tag.scope, s.admin), tag.name)
		errs = append(errs, owed)
	}
	return errors.Join(errs...)
}

// awaitQuiet reports whether the primary has come to be ok, with no fault and no other step at work on it.
func (s *step) awaitQuiet() bool {
	at := s.primary
	isQuiet := func() bool {
		isBusy := s.moving || s.freezing || s.pair.promoting || at.restore != nil
		isSound := len(at.damaged) == 0 && !at.overwhelmed && len(those(at.machines, (*machine).isFree)) == len(at.machines)
		return s.isCalm() && !isBusy && isSound && at == s.primary && len(at.machines) >= 3
	}
	return s.await(time.Minute, isQuiet) && s.checkOK(at) == nil && s.tryCanary(s.node(at)) == nil && isQuiet()
}

// restartInTurn restarts all nodes but one, at which clients push and pull meanwhile. None of their requests may fail.
func (s *step) restartInTurn() {
	if !s.awaitQuiet() {
		return
	}
	kept := s.node(s.primary)
	defer kept.setSpeed(lan)
	what, transfer := s.drawTransfer(kept)
	s.tell("all but %s, beside %s", kept.name, what)
	lastFault := s.lastFault
	isRestarting, isTransferring := true, false
	s.spawn(func() {
		for ; isRestarting; s.sleep(2 * time.Second) {
			isTransferring = true
			err := transfer()
			isTransferring = false
			if err != nil && statusOf(err) != http.StatusInsufficientStorage && s.lastFault.Equal(lastFault) {
				s.violate(okMeansServed, "the planned restarts of other nodes have failed %s at %s: %v", what, kept.name, err)
			}
		}
	})
	s.sleep(s.between(0, 20*time.Second))
	for _, m := range those(kept.site.machines, func(m *machine) bool { return m != kept }) {
		if !s.await(time.Minute, func() bool { return s.mayStop(m) }) || s.restartNow(m) != nil {
			break
		}
		if !s.await(time.Minute, func() bool { return s.isReady(m) || m.retired }) && s.lastFault.Equal(lastFault) {
			s.violate(okMeansServed, "%s is not ready a minute after a planned restart", m.name)
		}
		s.say("%s has restarted, and is ready", m.name)
	}
	isRestarting = false
	s.await(slowRequestTimeout, func() bool { return !isTransferring })
}

// drawTransfer returns what clients do at a node during a rolling restart. For a long push it slows that node's links.
func (s *step) drawTransfer(at *machine) (what string, transfer func() error) {
	if s.chance(40) {
		return "short pushes and pulls", func() error { return s.tryCanary(at) }
	}
	c := s.clientOf(at, canaryRepository, s.admin)
	push := func(c registryClient) error {
		return c.push(s.dice, "large", s.newImage(s.newLayer(s.dice, largeLayerBytes)))
	}
	// A pull that is redirected would be a request to a node that stops.
	if s.redirect == "off" && push(c) == nil {
		return "a long pull", func() error { return s.slowly(c).pull("large") }
	}
	at.setSpeed(nettest.Speed{Delay: lan.Delay, BytesPerSecond: scaledBytesPerSecond})
	return "a long push", func() error { return push(s.slowly(c)) }
}

func (s *step) isReady(m *machine) bool {
	_, err := s.clientOf(m, "", s.anonymous).do(http.MethodGet, "http://"+m.at(settings.DefaultOperationsPort)+"/readyz", nil)
	return err == nil
}
