package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestUpgradePlan(t *testing.T) {
	older := Member{Name: "n1", Release: UnknownRelease, Levels: LevelsOf(nil), Present: true}
	newer := Member{Name: "n2", Release: "v2", Levels: []uint32{1, 2}, Present: true, running: 25 * time.Hour}
	young := Member{Name: "n3", Release: "v2", Levels: []uint32{1, 2}, Present: true, running: time.Hour}
	away := Member{Name: "n4", Release: "v2", Levels: []uint32{1, 2}, running: 30 * time.Hour}
	followed := func(standbyLevel uint32) Member {
		var standbys StandbyLevels
		standbys.Note(3)
		standbys.Note(standbyLevel)
		member := newer
		member.standbyLevel = standbys.Lowest()
		return member
	}
	for name, test := range map[string]struct {
		plan      Plan
		next      uint32
		obstacles []string // a part of each
		rest      time.Duration
		releases  string
	}{
		"nobody knows more":                        {Plan{Level: 1, Members: []Member{older, older}}, 0, nil, QuietDay, ""},
		"the newest is in use, and a node is away": {Plan{Level: 2, Members: []Member{newer, away}}, 0, nil, 0, ""},
		"half of the way":                          {Plan{Level: 1, Members: []Member{older, newer}}, 2, []string{"n1 does not know level 2"}, QuietDay, "n1 unknown; n2 v2"},
		"one is away":                              {Plan{Level: 1, Members: []Member{newer, away}}, 2, []string{"n4 does not answer"}, 0, ""},
		"never heard of":                           {Plan{Level: 1, Members: []Member{newer, {Name: "n5"}}}, 2, []string{"n5 does not answer"}, QuietDay, ""},
		"held":                                     {Plan{Level: 1, Held: true, Members: []Member{newer}}, 2, []string{"holds"}, 0, ""},
		"a day from the last start on":             {Plan{Level: 1, Members: []Member{newer, young}}, 2, nil, 23 * time.Hour, ""},
		"a standby is behind":                      {Plan{Level: 1, Members: []Member{newer, followed(1)}}, 2, []string{"a standby has a lower level"}, 0, ""},
		"a standby is ahead":                       {Plan{Level: 1, Members: []Member{newer, followed(2)}}, 2, nil, 0, ""},
		"all is well":                              {Plan{Level: 1, Members: []Member{newer, newer}}, 2, nil, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			obstacles := test.plan.Obstacles()
			alike := slices.EqualFunc(obstacles, test.obstacles, strings.Contains)
			if next, rest := test.plan.Next(), test.plan.Rest(); next != test.next || !alike || rest != test.rest {
				t.Errorf("next %d, obstacles %q, rest %s; want %d, %q, %s", next, obstacles, rest, test.next, test.obstacles, test.rest)
			}
			if releases := test.plan.Releases(); releases != test.releases {
				t.Errorf("releases %q, want %q", releases, test.releases)
			}
		})
	}
}

// TestUpgradeHold: the latest word counts, whoever said it, and is there after a restart.
func TestUpgradeHold(t *testing.T) {
	folder := t.TempDir()
	hold, err := OpenHold(folder)
	if err != nil || hold.Latest().GetHeld() {
		t.Fatalf("at first: %v, %v", hold.Latest(), err)
	}
	ahead := time.Now().Add(time.Hour).UnixMilli()
	for i, step := range []struct {
		do   func() error
		held bool
	}{
		{func() error { return hold.say(true) }, true},
		{func() error { return hold.Hear(nil) }, true},
		{func() error { return hold.Hear(&atoll.UpgradeHold{Held: false, SaidUnixMs: 1}) }, true},
		{func() error { return hold.Hear(&atoll.UpgradeHold{Held: false, SaidUnixMs: ahead}) }, false},
		{func() error { return hold.say(true) }, true}, // though that clock was ahead
		{func() error { return hold.Hear(&atoll.UpgradeHold{Held: false, SaidUnixMs: ahead}) }, true},
	} {
		if err := step.do(); err != nil || hold.Latest().GetHeld() != step.held {
			t.Errorf("step %d: %v, %v; want held %v", i, hold.Latest(), err, step.held)
		}
		if again, err := OpenHold(folder); err != nil || again.Latest().GetHeld() != step.held || again.Latest().GetSaidUnixMs() != hold.Latest().GetSaidUnixMs() {
			t.Errorf("step %d, after a restart: %v, %v", i, again.Latest(), err)
		}
	}
	if err := os.WriteFile(filepath.Join(folder, holdFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if damaged, err := OpenHold(folder); err != nil || !damaged.Latest().GetHeld() {
		t.Errorf("a damaged file: %v, %v; want a hold", damaged.Latest(), err)
	}
}
