package simtest

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

// This file brings a pair together again after a failover, or after its primary has lost writes.

// loseWrites notes that the primary may have lost all after a moment. A rescue has to bring the images back that its standby has.
func (w *world) loseWrites(from moment) {
	lost := w.doubt(from)
	if w.standby != nil {
		w.pair = pair{primaryIsBehind: true, stranded: those(lost, func(l *write) bool { return l.isPush() && l.ended < w.standby.has })}
	}
}

// followAgain has the standby follow a primary that is behind it, which sets its surplus aside for a rescue.
func (s *step) followAgain() error {
	if s.primary.restore != nil {
		return errAvoided
	}
	if !s.pair.follows {
		if err := s.newPairToken(); err != nil {
			return err
		}
		if err := s.follow(true); err != nil {
			return err
		}
	}
	if !s.await(time.Minute, func() bool { return s.pair.caughtUp }) {
		return errors.New("the standby has not caught up")
	}
	s.pair.primaryIsBehind = false
	return nil
}

// comeBack takes the way back of the manual: the other site sends what only it has, and follows the primary. After two promotions,
// the primary may have stranded records too.
func (s *step) comeBack(*machine) error {
	if s.standby == nil || s.moving || s.pair.promoting {
		return errAvoided
	}
	s.moving = true
	defer func() { s.moving = false }()
	if s.pair.primaryIsBehind {
		if err := s.followAgain(); err != nil {
			return err
		}
	}
	for _, at := range []*site{s.standby, s.primary} {
		if err := s.rescueSite(at); err != nil {
			return err
		}
	}
	if !s.pair.follows {
		if err := s.follow(false); err != nil {
			return err
		}
	}
	s.confirmStranded()
	return nil
}

// rescueSite runs 'atoll standby rescue' if a site waits for that.
func (s *step) rescueSite(at *site) error {
	rescue := func(options standbys.RescueOptions) error {
		report, err := s.world.call(bySocket(s.node(at)), standbys.Rescue, api.WithBody(options))
		s.pair.reported = append(s.pair.reported, report.Records...)
		if outcomeOf(err) == unknown {
			s.pair.stranded = nil // Its report is lost.
		}
		s.say("the rescue at %s reports %v: %s", at.name, report.Records, told(err))
		return err
	}
	status, err := s.world.call(bySocket(s.node(at)), standbys.GetStatus, api.None{})
	if status.Role != standbys.RoleFenced && !status.AwaitsRescue {
		return err
	}
	isRefused := func(r standbys.RescuedRecord) bool { return r.Outcome == standbys.Refused }
	if err := rescue(standbys.RescueOptions{Force: true}); err != nil || !slices.ContainsFunc(s.pair.reported, isRefused) {
		return err
	}
	// The operator gives up what the primary has refused. A fenced site has to take that out of service first.
	if status.Role == standbys.RoleFenced {
		if err := s.follow(true); err != nil {
			return err
		}
	}
	return rescue(standbys.RescueOptions{Discard: true})
}

// confirmStranded ends the doubt about the images and removals of the old primary: each holds again, unless the rescue has named it
// as left out.
func (w *world) confirmStranded() {
	for _, stranded := range w.pair.stranded {
		isRemoval := slices.Contains([]string{gone, revoked, banned}, stranded.value)
		isExcused := slices.ContainsFunc(w.pair.reported, func(r standbys.RescuedRecord) bool {
			names := stranded.name != "" && strings.Contains(r.What, short(stranded.name)) || slices.Contains(strings.Fields(r.What), stranded.scope)
			isCarried := stranded.value == revoked && strings.HasPrefix(r.Reason, "revokes ")
			return names && r.Outcome != standbys.Rescued && r.Outcome != standbys.Conflict && !isCarried
		})
		if stranded.ended != never && (isRemoval || stranded.isPush()) && !isExcused {
			w.report.Taken[checkOfWayBack]++
			stranded.doubted = false
			stranded.ended = w.now()
		}
	}
	w.pair.stranded = nil
}
