package peers

import (
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestLiveness(t *testing.T) {
	const (
		alive       = atoll.Liveness_LIVENESS_UNSPECIFIED
		unreachable = atoll.Liveness_LIVENESS_UNREACHABLE
		down        = atoll.Liveness_LIVENESS_DOWN
		downAfter   = 5 * time.Minute
	)
	for _, test := range []struct {
		name string
		seen Sighting
		want atoll.Liveness
	}{
		{"it answers", Sighting{answered: true, recorded: alive, Silence: time.Second}, alive},
		{"it is slow", Sighting{answered: true, recorded: alive, Silence: HealthyFor - 1}, alive},
		{"it is silent", Sighting{answered: true, recorded: alive, Silence: HealthyFor}, unreachable},
		{"it has never answered", Sighting{recorded: alive, RecordedFor: 20000 * time.Hour, Silence: HealthyFor}, unreachable},
		{"it said that it stops, and still answers", Sighting{answered: true, recorded: alive, Silence: time.Second, closing: true}, alive},
		{"it said that it stops, and has stopped", Sighting{answered: true, recorded: alive, Silence: PromptFor, closing: true}, unreachable},
		{"it has stopped since", Sighting{answered: true, recorded: unreachable, RecordedFor: time.Second, Silence: HealthyFor - 1, closing: true}, unreachable},
		{"silence too long for one step", Sighting{answered: true, recorded: alive, Silence: 2 * downAfter}, unreachable},
		{"it may come back", Sighting{answered: true, recorded: unreachable, RecordedFor: downAfter - 1, Silence: downAfter + HealthyFor - 1}, unreachable},
		{"its time is over", Sighting{answered: true, recorded: unreachable, RecordedFor: downAfter, Silence: downAfter + HealthyFor}, down},
		{"the time goes on under a new leader", Sighting{recorded: unreachable, RecordedFor: downAfter, Silence: DownSilence}, down},
		{"a new leader listens first", Sighting{recorded: unreachable, RecordedFor: downAfter, Silence: DownSilence - 1}, unreachable},
		{"a process that has just started to lead", Sighting{recorded: unreachable, RecordedFor: downAfter}, unreachable},
		{"the same, of a node that is well", Sighting{recorded: alive}, alive},
		{"the same, of a node that was down", Sighting{recorded: down, Silence: HealthyFor - 1}, down},
		{"the old leader's clock was ahead", Sighting{recorded: unreachable, RecordedFor: -time.Hour, Silence: downAfter + HealthyFor - 1}, unreachable},
		{"own patience is enough then", Sighting{recorded: unreachable, RecordedFor: -time.Hour, Silence: downAfter + HealthyFor}, down},
		{"the old leader's clock was behind", Sighting{recorded: unreachable, RecordedFor: time.Hour, Silence: DownSilence - 1}, unreachable},
		{"the clock is set while it restarts", Sighting{answered: true, recorded: unreachable, RecordedFor: time.Hour, Silence: DownSilence + time.Second}, unreachable},
		{"the clock is set back meanwhile", Sighting{answered: true, recorded: unreachable, RecordedFor: -time.Hour, Silence: downAfter + HealthyFor}, down},
		{"this leader has recorded it, and never heard of it", Sighting{recorded: unreachable, Silence: downAfter + HealthyFor - 1}, unreachable},
		{"and has waited for long enough", Sighting{recorded: unreachable, Silence: downAfter + HealthyFor}, down},
		{"it comes back", Sighting{answered: true, recorded: unreachable, RecordedFor: time.Minute, Silence: time.Second}, alive},
		{"it comes back after all", Sighting{answered: true, recorded: down, RecordedFor: time.Hour}, alive},
		{"it stays away", Sighting{recorded: down, RecordedFor: time.Hour, Silence: HealthyFor}, down},
	} {
		if got := test.seen.Liveness(downAfter); got != test.want {
			t.Errorf("%s: %+v is %v, want %v", test.name, test.seen, got, test.want)
		}
	}
}
