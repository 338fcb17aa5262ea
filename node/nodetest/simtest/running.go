package simtest

import (
	"strings"

	"github.com/atollregistry/atoll/gateway/api/running"
)

// Each image has a reporter of its own, whose list has that image or nothing.
func reporterOf(held key) running.OfReporter {
	return running.OfReporter{Name: strings.NewReplacer("/", "-", ":", "-").Replace(held.scope + "-" + held.name)}
}

// reportRunning has an image run. It counts as held only if it is still there after the report, since a rule may have been faster.
func (s *step) reportRunning() {
	held := s.drawKey(ofImage)
	if ruled := those(s.keys, func(k key) bool { return k.kind == ofImage && hasRetention(k.scope) }); s.chance(60) {
		held = s.dice.oneOf(ruled...)
	}
	if held.kind = ofRunning; held.name == "" {
		return
	}
	c := s.operator(s.primary)
	in := running.ReportInput{OfReporter: reporterOf(held), Body: running.RunningReport{Lines: held.scope + "@" + held.name}}
	runs := s.begin(held, present)
	err := s.change(c.at.site, func() error {
		if err := s.request(c, running.Report, in)(); err != nil {
			return err
		}
		_, got, err := s.clientOf(c.at, held.scope, s.admin).getManifest(held.name)
		runs.doubted = runs.doubted || got.isStale()
		return err
	}, runs)
	s.tell("%s@%s %s: %s", held.scope, short(held.name), c, told(err))
}

func (s *step) stopRunning() {
	held := s.drawKey(ofRunning)
	if held.name == "" {
		return
	}
	c := s.operator(s.primary)
	empty := running.ReportInput{OfReporter: reporterOf(held), Body: running.RunningReport{AllowEmpty: true}}
	stop := s.dice.oneOf(s.request(c, running.Report, empty), s.request(c, running.RemoveReporter, empty.OfReporter))
	s.tell("%s@%s %s: %s", held.scope, short(held.name), c, told(s.change(c.at.site, stop, s.begin(held, absent))))
}
