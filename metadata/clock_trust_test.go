package metadata

import (
	"testing"
	"time"
)

func TestClockOfCommands(t *testing.T) {
	s := openClockSite(t, 3)
	for name, test := range map[string]struct {
		own, passed, want time.Duration // from the state's clock
		unknown           bool
	}{
		"alike":                      {own: time.Hour + time.Second, passed: time.Hour, want: time.Hour + time.Second},
		"ahead of the only other":    {own: 30 * wholeDay, passed: time.Hour, want: time.Hour},
		"the other has lost its own": {own: time.Hour, passed: -wholeDay, want: time.Hour},
		"behind the others":          {own: -wholeDay, passed: time.Hour, want: time.Hour},
		"a jump that none confirms":  {own: 30 * wholeDay, unknown: true},
	} {
		s.cfg.Now = func() time.Time { return s.now.Add(test.own) }
		s.cfg.Passed = func() (time.Time, bool) { return s.now.Add(test.passed), !test.unknown }
		if got := s.commandTime().Sub(s.now); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

func TestClockGoesBack(t *testing.T) {
	const month = 30 * wholeDay
	for name, test := range map[string]struct {
		jump, served, back, running, lasts time.Duration
		want                               bool
	}{
		"a jump is undone":          {month, 25 * time.Hour, month, settledAfter, 0, true},
		"right after a boot":        {month, time.Minute, month, time.Minute, 0, false},
		"on the first day":          {0, time.Hour, month, settledAfter, 0, true},
		"NTP may be late":           {0, 25 * time.Hour, month, settledAfter, 0, false},
		"wrong since the founding":  {0, 25 * time.Hour, month, time.Hour, unexplainedAfter, true},
		"the time is probably lost": {0, 25 * time.Hour, 60 * month, time.Hour, time.Hour, false},
		"but nobody has set it":     {0, 25 * time.Hour, 60 * month, trustedAfter, unexplainedAfter, true},
	} {
		s := openClockSite(t, ServedLevel)
		s.now = s.now.Add(test.jump)
		s.serve(test.served)
		s.now = s.now.Add(-test.back)
		s.must(s.Checkpoint(t.Context(), 1, []CheckpointReport{{Clock: s.now, Running: test.running}}))
		s.serveWithUptime(test.lasts, test.running)
		if clock, err := s.LocalClock(); err != nil || clock.Equal(s.now) != test.want {
			t.Errorf("%s: the state's clock says %s at %s: %v", name, clock, s.now, err)
		}
	}
}

func TestOldOutageExcusesNoLostTime(t *testing.T) {
	s := openClockSite(t, outagesLevel)
	s.now = s.now.Add(45 * wholeDay)
	s.serve(26 * time.Hour)
	right := s.now
	s.now = s.now.Add(-25 * time.Hour)
	s.serve(time.Second)
	if clock, err := s.LocalClock(); err != nil || clock.Before(right) {
		t.Errorf("the state's clock went back from %s to %s: %v", right, clock, err)
	}
}

func TestBriefSetbackRedatesNothing(t *testing.T) {
	s := openClockSite(t, outagesLevel)
	s.serve(25 * time.Hour)
	for _, back := range []time.Duration{30 * wholeDay, 30 * wholeDay, 5000 * wholeDay} {
		right := s.now
		s.now = right.Add(-back)
		for range unexplainedAfter/time.Minute - 1 {
			s.serveWithUptime(time.Minute, 100*wholeDay)
		}
		if clock, err := s.LocalClock(); err != nil || clock.Before(right) {
			t.Fatalf("the state's clock went from %s to %s: %v", right, clock, err)
		}
		s.now = right.Add(unexplainedAfter - time.Minute)
		s.serve(time.Second)
	}
}
