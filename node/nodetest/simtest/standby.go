package simtest

import (
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

var standbyKinds = []kind{
	{name: "set up a standby", weight: 6, take: (*step).setUpStandby, routes: []string{standbys.WarnOfFollowing.ID, standbys.Follow.ID}},
	{name: "use a standby token", weight: 4, take: (*step).useStandbyToken, routes: []string{standbys.AddToken.ID, standbys.Remove.ID}},
	{name: "push to the standby", weight: 1, take: (*step).pushToStandby},
	{name: "switch as planned", weight: 2, take: func(s *step) { s.promote(false) }, routes: []string{standbys.Promote.ID}},
	{name: "fail over", weight: 3, take: func(s *step) { s.promote(true) }, routes: []string{standbys.Rescue.ID}},
}

// pair is what the operator knows of the primary and its standby.
type pair struct {
	token string
	epoch uint64
	// mark is the place in the primary's log that the standby has yet to report, and marked the moment before it.
	mark   *standbys.StandbyMark
	marked moment
	// follows says that the standby was told to follow the primary, and caughtUp that it has had everything since.
	follows, caughtUp bool
	// promoting says that a promotion was asked for and may still happen, and forcing that one by force was.
	promoting, forcing bool
	// primaryIsBehind says that the primary was wiped, recovered or rolled back, so that the standby may have more.
	primaryIsBehind bool
	// stranded are the writes that the last failover may have left behind, and reported what the way back has said of them.
	stranded []*write
	reported []standbys.RescuedRecord
}

func (s *step) setUpStandby() {
	if s.standby != nil || s.moving || s.primary.restore != nil {
		return
	}
	s.moving = true
	defer func() { s.moving = false }()
	if s.newPairToken() != nil {
		return
	}
	s.standby = s.form(s.dice, &site{}, s.dice.oneOf(1, 1, 3))
	s.tell("%s follows %s: %s", s.standby.name, s.primary.name, told(s.follow(false)))
	s.watch(s.standby)
	s.background(s.watchPair)
}

func (s *step) newPairToken() error {
	made, err := s.world.call(s.operator(s.primary), standbys.AddToken, api.WithBody(standbys.NewStandbyToken{Name: s.world.name("pair")}))
	s.pair.token = made.Token
	return err
}

func (s *step) follow(force bool) error {
	in := standbys.PrimaryToFollow{URL: s.primary.url(), Token: s.pair.token, CA: s.ca, OwnURL: s.standby.url(), Force: force}
	c := bySocket(s.node(s.standby))
	s.tell("%s asks what speaks against following: %s", c, told(s.request(c, standbys.WarnOfFollowing, api.WithBody(in))()))
	s.standby.forgetSnapshots()
	err := s.request(c, standbys.Follow, api.WithBody(in))()
	s.standby.forgetSnapshots()
	s.pair.follows = err == nil
	return err
}

// watchPair learns how far the standby has come, as 'atoll standby status --wait' does, and when it has become the primary.
func (s *step) watchPair() {
	for ; ; s.sleep(2 * time.Second) {
		if s.pair.mark == nil {
			s.pair.marked = s.now()
			if got, err := s.world.call(bySocket(s.node(s.primary)), standbys.GetMark, api.None{}); err == nil && s.pair.marked != 0 {
				s.pair.mark = got
			}
		}
		status, err := s.world.call(bySocket(s.node(s.standby)), standbys.GetStatus, api.None{})
		switch {
		case err != nil:
		case status.Role == standbys.RolePrimary && status.Epoch > s.pair.epoch && s.pair.promoting:
			s.swapSites(status.Epoch)
		case s.pair.mark == nil || !s.pair.follows || status.Role != standbys.RoleStandby || status.Epoch < s.pair.epoch || len(status.Standbys) == 0:
		case status.Standbys[0].CompleteIndex >= s.pair.mark.LogIndex && !s.pair.promoting:
			s.standby.has = s.pair.marked
			s.pair.epoch = status.Epoch
			s.pair.caughtUp = true
			s.pair.mark = nil
		}
	}
}

// swapSites points the registry's name at the promoted site.
func (w *world) swapSites(epoch uint64) {
	w.say("%s is the primary of epoch %d", w.standby.name, epoch)
	next := pair{token: w.pair.token, epoch: epoch, follows: !w.pair.forcing}
	if w.pair.forcing {
		next.stranded = w.doubt(w.standby.has)
	}
	w.pair = next
	w.primary.has = w.now()
	w.primary, w.standby = w.standby, w.primary
	w.primary.forgetSnapshots()
	w.standby.forgetSnapshots()
	w.stirs++
}

// isFenced reports whether the old primary knows of a failover, and has not taken the way back.
func (s *step) isFenced() bool {
	if s.standby == nil || s.pair.follows {
		return false
	}
	status, _ := s.world.call(bySocket(s.node(s.standby)), standbys.GetStatus, api.None{}) // After a failure it has no role.
	return status.Role == standbys.RoleFenced
}

// promote asks for a promotion. A failover often comes after the sites have lost touch, and sometimes right after another one.
func (s *step) promote(force bool) {
	isReady := s.pair.caughtUp || force && s.isFenced()
	if !isReady || s.pair.promoting || s.pair.primaryIsBehind || s.moving {
		return
	}
	s.moving = true
	defer func() { s.moving = false }()
	s.pair.promoting = true
	s.pair.forcing = force
	promotion := func() error {
		c := s.operator(s.standby)
		err := s.request(c, standbys.Promote, api.WithBody(standbys.Promotion{Force: force}))()
		s.tell("%s: %s", c, told(err))
		return err
	}
	if err := promotion(); outcomeOf(err) == refused && !strings.Contains(err.Error(), "handed over") {
		s.pair.promoting = false
		s.pair.forcing = false
	}
	// An operator sees a switch through that may have begun.
	for !s.await(10*time.Second, func() bool { return !s.pair.promoting }) {
		s.followAdvice(s.standby)
		_ = promotion() // The roles tell.
	}
}

// useStandbyToken makes a token that no site uses, or revokes one.
func (s *step) useStandbyToken() {
	c := s.operator(s.primary)
	v := s.viewOf(s.primary)
	k := s.dice.oneOf(those(s.keysOf(ofStandbyToken, ""), func(k key) bool { return v.has(k, present).may })...)
	if k.name != "" && s.chance(60) {
		err := s.change(c.at.site, s.request(c, standbys.Remove, standbys.NamedStandby{Name: k.name}), s.begin(k, revoked))
		s.tell("%s is revoked %s: %s", k.name, c, told(err))
		return
	}
	k = key{ofStandbyToken, "", s.name("token") + "x"}
	err := s.change(c.at.site, s.request(c, standbys.AddToken, api.WithBody(standbys.NewStandbyToken{Name: k.name})), s.begin(k, present))
	s.tell("%s is made %s: %s", k.name, c, told(err))
}

// pushToStandby checks that only one site takes writes.
func (s *step) pushToStandby() {
	if !s.pair.caughtUp || s.pair.promoting {
		return
	}
	epoch := s.pair.epoch
	c := s.clientOf(s.node(s.standby), canaryRepository, s.admin)
	err := c.push(s.dice, "astray", s.newImage(s.newLayer(s.dice, 8<<10)))
	s.tell("%s: %s", c.server, told(err))
	if err == nil && !s.pair.promoting && s.pair.epoch == epoch {
		s.violate(copiesAreEqual, "the standby has taken a push at %s", c.server)
	}
}
