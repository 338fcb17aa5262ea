package upgrade

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestUpgradePlan(t *testing.T) {
	older := Member{Name: "n1", Release: UnknownRelease, Levels: []uint32{7}, Present: true}
	newer := Member{Name: "n2", Release: "v2", Levels: []uint32{7, 8}, Present: true, running: 25 * time.Hour}
	young := Member{Name: "n3", Release: "v2", Levels: []uint32{7, 8}, Present: true, running: time.Hour}
	away := Member{Name: "n4", Release: "v2", Levels: []uint32{7, 8}, running: 30 * time.Hour}
	followed := func(standbyLevel uint32) Member {
		var standbys StandbyLevels
		standbys.Note(9)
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
		"nobody knows more":                        {Plan{Level: 7, Members: []Member{older, older}}, 0, nil, QuietDay, ""},
		"the newest is in use, and a node is away": {Plan{Level: 8, Members: []Member{newer, away}}, 0, nil, 0, ""},
		"half of the way":                          {Plan{Level: 7, Members: []Member{older, newer}}, 8, []string{"n1 does not know level 8"}, QuietDay, "n1 unknown; n2 v2"},
		"one is away":                              {Plan{Level: 7, Members: []Member{newer, away}}, 8, []string{"n4 does not answer"}, 0, ""},
		"never heard of":                           {Plan{Level: 7, Members: []Member{newer, {Name: "n5"}}}, 8, []string{"n5 does not answer"}, QuietDay, ""},
		"held":                                     {Plan{Level: 7, Held: true, Members: []Member{newer}}, 8, []string{"holds"}, 0, ""},
		"a day from the last start on":             {Plan{Level: 7, Members: []Member{newer, young}}, 8, nil, 23 * time.Hour, ""},
		"a standby is behind":                      {Plan{Level: 7, Members: []Member{newer, followed(7)}}, 8, []string{"a standby has a lower level"}, 0, ""},
		"a standby is ahead":                       {Plan{Level: 7, Members: []Member{newer, followed(8)}}, 8, nil, 0, ""},
		"all is well":                              {Plan{Level: 7, Members: []Member{newer, newer}}, 8, nil, 0, ""},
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

func TestOutdatedClusterWaitsOnlyForWhatItMust(t *testing.T) {
	started := Member{Name: "n1", Levels: KnownLevels(), Present: true, voter: true}
	first := Member{Name: "n2", Present: true, voter: true} // The first release reports no levels.
	sixth := Member{Name: "n3", Levels: []uint32{1, 2, 3, 4, 5, 6}, Present: true, voter: true}
	away := Member{Name: "n4", voter: true}
	stopped := Member{Name: "n6", Levels: sixth.Levels, voter: true, mayRestart: true}
	spare := Member{Name: "n5"}
	for name, test := range map[string]struct {
		plan  Plan
		isDue bool
		waits string
	}{
		"all have just started":    {Plan{Level: 1, Members: []Member{started, started}}, true, "as soon as the leader"},
		"one of three is dead":     {Plan{Level: 6, Members: []Member{started, started, away}}, true, "as soon as"},
		"only non-voters are away": {Plan{Level: 6, Members: []Member{started, spare, spare}}, true, "as soon as"},
		"an old one has just stopped": {
			Plan{Level: 6, Members: []Member{started, started, stopped}}, false, "n6 does not know level 7",
		},
		"half are away":      {Plan{Level: 6, Members: []Member{started, away}}, false, "n4 does not answer"},
		"the first one runs": {Plan{Level: 1, Members: []Member{started, started, first}}, false, "n2 does not know"},
		"it knows only the next": {
			Plan{Level: 5, Members: []Member{started, started, sixth}}, false, "n3 does not know level 7",
		},
		"held":         {Plan{Level: 2, Held: true, Members: []Member{started}}, false, "'atoll upgrade resume'"},
		"it is served": {Plan{Level: 7, Members: []Member{started}}, false, "level 8 begins in 24h"},
	} {
		waits := test.plan.Waits()
		if test.plan.isDue() != test.isDue || len(waits) != 1 || !strings.Contains(waits[0], test.waits) {
			t.Errorf("%s: due %t, waits %q; want %t and %q", name, test.plan.isDue(), waits, test.isDue, test.waits)
		}
	}
}
