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
	atHand     bool
	neighbours []string
	// home is the URL of another node that is the home, and backlogs has those of all nodes by URL.
	home     string
	backlogs map[string]*Backlog
}

func (v village) Home(string, []*proto.Extent) Home {
	return Home{Self: v.home == "", URL: v.home, Keeps: v.keeps, AtHand: v.atHand}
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
	homeFirst := map[string]int{b: 5, c: 3, "": 4} // It takes a pull from a node that is as busy.
	alone := map[string]int{"": 12}
	for name, test := range map[string]struct {
		village village
		mode    RedirectMode
		size    uint64
		query   string
		want    map[string]int
	}{
		"at the home":                {three, RedirectAuto, 15e6, "", even},
		"beside the home":            {village{keeps: true, neighbours: three.neighbours, home: b}, RedirectAuto, 15e6, "", homeFirst},
		"too small":                  {three, RedirectAuto, bytesPerOffer - 1, "", alone},
		"too large for caches":       {village{neighbours: three.neighbours}, RedirectAuto, 15e6, "", alone},
		"no neighbours":              {village{keeps: true}, RedirectAuto, 15e6, "", alone},
		"some that clients refuse":   {village{keeps: true, neighbours: []string{"https://a.test", "http://10.0.0.1", b, c}}, RedirectAuto, 15e6, "", even},
		"always to the home":         {three, RedirectAlways, 15e6, "", alone},
		"no redirects":               {three, RedirectOff, 15e6, "", alone},
		"redirected to here already": {three, RedirectAuto, 15e6, "?" + ParamSignature + "=0", alone},
	} {
		test.village.backlogs = map[string]*Backlog{b: {}, c: {}, "": {}}
		r := &Redirects{Homes: test.village, Mode: test.mode, Keys: test.village}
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

func TestFurtherCopiesNeedABusyHome(t *testing.T) {
	const home, size = "http://b.test", 1 << 20
	other := pullAt("")
	other.Digest = "sha256:2"
	for name, test := range map[string]struct {
		// here and there are the pulls that this node and the home are sending.
		here, there int
		hasBegun    bool
		want        Decision
	}{
		"both are idle":                        {0, 0, false, DecidedRedirect},
		"the home has one client":              {0, 1, false, DecidedRedirect},
		"only the home is busy":                {0, 2, false, DecidedCrowd},
		"both are busy":                        {2, 5, false, DecidedRedirect},
		"the home has more than twice as much": {2, 6, false, DecidedCrowd},
		"a large roll-out":                     {100, 105, false, DecidedCrowd},
		"the copy is under way":                {5, 6, true, DecidedCrowd},
		"this node is as busy":                 {5, 5, true, DecidedRedirect},
	} {
		own := &Backlog{Caches: func(string) bool { return test.hasBegun }}
		v := village{keeps: true, home: home, backlogs: map[string]*Backlog{home: {}}}
		for backlog, pulls := range map[*Backlog]int{own: test.here, v.backlogs[home]: test.there} {
			for range pulls {
				backlog.Begin(other, size).Sent(0)
			}
		}
		pull := pullAt("")
		pull.Transfer = own.Begin(pull, size)
		r := &Redirects{Homes: v, Mode: RedirectAuto, Keys: v}
		_, why, err := r.Target(pull, &proto.Blob{Size: size}, time.Now())
		if err != nil || why != test.want || why.MakesCopy(pull) != (why == DecidedCrowd) {
			t.Errorf("%s: the decision is %q, want %q: %v", name, why, test.want, err)
		}
	}
}

func TestOnlyTheFirstPullPaysForACopy(t *testing.T) {
	lacking := func() *Backlog { return &Backlog{Caches: func(string) bool { return false }} }
	slightlyBusy := Offer{Digest: "sha256:1", Bytes: 10e6, Backlog: 10e6}
	if lacking().Accept(slightlyBusy) || !new(Backlog).Accept(slightlyBusy) {
		t.Error("an idle neighbour should take over from one pull only if it has a copy")
	}
	neighbour := lacking()
	accepted := 0
	for neighbour.Accept(Offer{Digest: "sha256:1", Bytes: 10e6, Backlog: 100e6}) {
		accepted++
	}
	if accepted != 10 {
		t.Errorf("in a burst, a neighbour takes %d pulls from a node that has 10", accepted)
	}
	own := lacking()
	own.Begin(pullAt(""), 10e6).Sent(0)
	if offer := own.Begin(pullAt(""), 10e6).offer(true, false); offer.Backlog != 10e6 || offer.Home {
		t.Errorf("beside one pull of the same blob, the offer is %+v", offer)
	}
}

func TestNoCopyIsMadeBesideAHomeThatCanSend(t *testing.T) {
	const b, c, size = "http://b.test", "http://c.test", 8 << 20
	for name, test := range map[string]struct {
		village village
		pulls   int
		want    string
	}{
		"a busy node with a copy":       {village{home: b, atHand: true}, 2, b},
		"the home without its copy yet": {village{}, 1, ""},
	} {
		for range 20 { // Neighbours are asked in random order.
			lacking := func(string) bool { return false }
			own, v := &Backlog{Caches: lacking}, test.village
			v.keeps, v.neighbours, v.backlogs = true, []string{b, c}, map[string]*Backlog{b: {}, c: {Caches: lacking}}
			for range test.pulls {
				other := pullAt("")
				other.Digest = "sha256:2"
				own.Begin(other, size).Sent(0)
			}
			pull := pullAt("")
			pull.Transfer = own.Begin(pull, size)
			r := &Redirects{Homes: v, Mode: RedirectAuto, Keys: v}
			target, _, err := r.Target(pull, &proto.Blob{Size: size}, time.Now())
			if node, _, _ := strings.Cut(target, "/blob"); err != nil || node != test.want {
				t.Fatalf("%s: the pull goes to %q, want %q: %v", name, node, test.want, err)
			}
		}
	}
}

func TestLazyPullMakesNoCopy(t *testing.T) {
	for wanted, want := range map[string]bool{"": true, "bytes=1048576-": true, "bytes=0-99": false} {
		var b Backlog
		pull := pullAt("?" + ParamSignature + "=0")
		pull.Request.Header.Set("Range", wanted)
		pull.Transfer = b.Begin(pull, 64<<20)
		if got := DecidedSigned.MakesCopy(pull); got != want {
			t.Errorf("the range %q makes a copy: %t", wanted, got)
		}
	}
}

func TestFastHomeTakesMore(t *testing.T) {
	for took, want := range map[time.Duration]int{10 * time.Second: 1, NegligibleTime / 5: 6} {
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
		time.Sleep(NegligibleTime)
		fast.Sent(10e6)
		fast.End()
		if b.negligibleBytes != 10e6 {
			t.Errorf("%d bytes count as negligible", b.negligibleBytes)
		}
	})
}
