package redirect

import (
	"context"
	"maps"
	"math"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/proto"
)

// village is a cluster as one node sees it.
type village struct {
	keeps      bool
	neighbours []string
	// home is the URL of another node that is the home, and backlogs has those of all nodes by URL.
	home     string
	backlogs map[string]*Backlog
}

func (v village) Home(string, []*proto.Extent) Home {
	return Home{Self: v.home == "", URL: v.home, Keeps: v.keeps}
}
func (v village) Neighbours() []string                  { return append([]string(nil), v.neighbours...) }
func (village) CatchUpForContent(context.Context) error { return nil }

func (village) SigningKeys() ([]*proto.SigningKey, error) {
	return []*proto.SigningKey{{Id: 1, Secret: []byte("secret")}}, nil
}

func (v village) Offer(_ context.Context, url string, offer Offer) bool {
	return v.backlogs[url].Accept(offer)
}

func pullAt(query string) Pull {
	request := httptest.NewRequest("GET", "/blob"+query, nil)
	return Pull{
		Request: request, Query: request.URL.Query(), Path: "/blob", Digest: "sha256:1",
		Origin: proxies.Origin{Scheme: "http", Host: "a.test", SchemeKnown: true, HostKnown: true},
	}
}

func TestRedirectsFollowLoad(t *testing.T) {
	const b, c = "http://b.test", "http://c.test"
	three := village{keeps: true, neighbours: []string{b, c}}
	even := map[string]int{b: 4, c: 4, "": 4}
	alone := map[string]int{"": 12}
	for name, test := range map[string]struct {
		village village
		mode    RedirectMode
		size    uint64
		query   string
		want    map[string]int
	}{
		"at the home":                {three, RedirectAuto, 15e6, "", even},
		"beside the home":            {village{keeps: true, neighbours: three.neighbours, home: b}, RedirectAuto, 15e6, "", even},
		"too small":                  {three, RedirectAuto, bytesPerOffer - 1, "", alone},
		"too large for caches":       {village{neighbours: three.neighbours}, RedirectAuto, 15e6, "", alone},
		"no neighbours":              {village{keeps: true}, RedirectAuto, 15e6, "", alone},
		"some that clients refuse":   {village{keeps: true, neighbours: []string{"https://a.test", "http://10.0.0.1", b, c}}, RedirectAuto, 15e6, "", even},
		"always to the home":         {three, RedirectAlways, 15e6, "", alone},
		"no redirects":               {three, RedirectOff, 15e6, "", alone},
		"redirected to here already": {three, RedirectAuto, 15e6, "?" + ParamSignature + "=0", alone},
	} {
		test.village.backlogs = map[string]*Backlog{b: {}, c: {}, "": {}}
		r := &Redirects{Homes: test.village, Mode: test.mode, Keys: test.village, Popularity: NewPopularity()}
		got := map[string]int{}
		for range 12 {
			pull := pullAt(test.query)
			pull.Transfer = test.village.backlogs[""].Begin(pull, test.size)
			target, _, err := r.Target(pull, &proto.Blob{Size: test.size}, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			node, query, redirected := strings.Cut(target, "/blob")
			got[node]++
			if redirected {
				pull.Transfer.End()
				test.village.backlogs[node].Begin(pullAt(query), test.size)
			}
		}
		if !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestBacklogCountsWhatSharesTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Backlog
		b.Begin(pullAt(""), 100e9)
		b.Begin(pullAt(""), 10e6).Sent(9e6)
		b.Accept(Offer{Bytes: 5e6, Backlog: 1e9})
		promised := b.beside(10e6, math.MaxUint64)
		time.Sleep(2 * promiseLife)
		if later := b.beside(10e6, math.MaxUint64); promised != 16e6 || later != 11e6 {
			t.Errorf("the backlog is %d, and %d after a client has stayed away", promised, later)
		}
	})
}

// The home's own clients may come later, and it can't give small pulls away.
func TestNodeThatSendsABlobKeepsItsNextClients(t *testing.T) {
	const home = "http://b.test"
	for sending, want := range map[string]Decision{"sha256:1": DecidedHot, "sha256:2": DecidedRedirect} {
		var own Backlog
		v := village{keeps: true, home: home, backlogs: map[string]*Backlog{home: {}}}
		r := &Redirects{Homes: v, Mode: RedirectAuto, Keys: v, Popularity: NewPopularity()}
		earlier := pullAt("")
		earlier.Digest = sending
		own.Begin(earlier, 1<<20).Sent(0)
		pull := pullAt("")
		pull.Transfer = own.Begin(pull, 1<<20)
		if _, why, err := r.Target(pull, &proto.Blob{Size: 1 << 20}, time.Now()); why != want || err != nil {
			t.Errorf("while %s is sent, the decision is %q, want %q: %v", sending, why, want, err)
		}
	}
}

func TestFastHomeTakesMore(t *testing.T) {
	for took, want := range map[time.Duration]int{10 * time.Second: 1, 100 * time.Millisecond: 6} {
		synctest.Test(t, func(t *testing.T) {
			var b Backlog
			earlier := b.Begin(pullAt(""), 10e6)
			time.Sleep(took)
			earlier.Sent(10e6)
			earlier.End()
			accepted := 0
			for b.Accept(Offer{Bytes: 10e6, Home: true}) {
				accepted++
			}
			if accepted != want {
				t.Errorf("after a pull of %s, the home takes %d from idle nodes, want %d", took, accepted, want)
			}
		})
	}
}

func TestStalledClientsDoNotMakeANodeLookFast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Backlog
		for range 100 {
			b.Begin(pullAt(""), 10e6).Sent(0)
		}
		fast := b.Begin(pullAt(""), 10e6)
		time.Sleep(negligibleTime)
		fast.Sent(10e6)
		fast.End()
		if b.negligibleBytes != 10e6 {
			t.Errorf("%d bytes count as negligible", b.negligibleBytes)
		}
	})
}
