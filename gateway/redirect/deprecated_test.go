package redirect

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// oldVillage offers only what Homes had in release 0.3.0.
type oldVillage struct {
	Homes
	Neighbourhood
}

func TestCrowdsAreDealtOut(t *testing.T) {
	three := village{keeps: true, neighbours: []string{"http://b.test", "http://c.test"}}
	mixed := village{keeps: true, neighbours: append([]string{"https://a.test", "http://10.0.0.1"}, three.neighbours...)}
	dealt := map[string]int{"redirect http://b.test": 4, "redirect http://c.test": 4, "crowd ": 4}
	alone := map[string]int{"self ": 12}
	for name, test := range map[string]struct {
		village village
		mode    RedirectMode
		clients int
		size    uint64
		query   string
		want    map[string]int
	}{
		"a crowd":                    {three, RedirectAuto, crowdFrom, crowdBytes, "", dealt},
		"too few":                    {three, RedirectAuto, crowdFrom - 1, crowdBytes, "", alone},
		"too small":                  {three, RedirectAuto, crowdFrom, crowdBytes - 1, "", alone},
		"too large for caches":       {village{neighbours: three.neighbours}, RedirectAuto, crowdFrom, crowdBytes, "", alone},
		"no neighbours":              {village{keeps: true}, RedirectAuto, crowdFrom, crowdBytes, "", alone},
		"some that clients refuse":   {mixed, RedirectAuto, crowdFrom, crowdBytes, "", dealt},
		"always to the home":         {three, RedirectAlways, crowdFrom, crowdBytes, "", alone},
		"no redirects":               {three, RedirectOff, crowdFrom, crowdBytes, "", map[string]int{"off ": 12}},
		"redirected to here already": {three, RedirectAuto, crowdFrom, crowdBytes, "?" + ParamSignature + "=0", map[string]int{"signed ": 12}},
	} {
		r := &Redirects{Homes: oldVillage{test.village, test.village}, Mode: test.mode, Keys: test.village, Popularity: NewPopularity(), Crowds: &Crowds{}}
		var leaves []func()
		for range test.clients {
			leaves = append(leaves, r.Crowds.Join("sha256:1", test.size))
		}
		pull := pullAt(test.query)
		got := map[string]int{}
		for range 12 {
			target, why, err := r.Target(pull, &proto.Blob{Size: test.size}, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			node, _, _ := strings.Cut(target, "/blob?"+ParamExpires)
			got[string(why)+" "+node]++
		}
		if !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
		for _, leave := range leaves {
			leave()
		}
		if len(r.Crowds.blobs) > 0 {
			t.Errorf("%s: a crowd is left", name)
		}
	}
}

func TestHomeSitsOutTheFirstRound(t *testing.T) {
	for home, want := range map[int][]int{-1: {0, 1, 2, 0, 1, 2}, 0: {1, 2, 0, 1, 2, 0}, 1: {0, 2, 0, 1, 2, 0}} {
		for turn, node := range want {
			if got := Deal(turn, 3, home); got != node {
				t.Errorf("with home %d, turn %d goes to %d, want %d", home, turn, got, node)
			}
		}
	}
}
