package swarm

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/node/edge/chain"
)

const promisedDelay = 3 * time.Second

// Each neighbour answers greetings, which is the worst case. Rates are shares of the cluster's.
func TestDelayAccount(t *testing.T) {
	const direct, clusterBytes = 5 * time.Minute, 1e6
	steady := func(rate float64) func(int) float64 { return func(int) float64 { return rate } }
	for name, c := range map[string]struct {
		rate  func(second int) float64
		kind  sample
		stays bool
	}{
		"silent":               {rate: steady(0)},
		"trickling":            {rate: steady(0.01)},
		"a little slower":      {rate: steady(0.9)},
		"stalling midway":      {rate: func(second int) float64 { return float64(1 - min(1, second/100)) }},
		"stalling often":       {rate: func(second int) float64 { return float64(min(1, second%5)) }},
		"only promising":       {rate: steady(0), kind: sample{heldUp: true}},
		"silent in a chain":    {rate: steady(0), kind: sample{inChain: true}},
		"trickling in a chain": {rate: steady(0.01), kind: sample{inChain: true, minRate: clusterBytes}},
		"as fast":              {rate: steady(1), stays: true},
		"faster":               {rate: steady(10), stays: true},
	} {
		var account delayAccount
		var took, onCluster time.Duration
		for left := clusterBytes * float64(direct/sampleInterval); left > 0 && took < 2*direct; took += sampleInterval {
			s := c.kind
			s.neighbour = true
			s.bytes = c.rate(int(took.Seconds())) * clusterBytes
			if account.trust() == trustNone {
				s = sample{cluster: true, bytes: clusterBytes}
				onCluster += sampleInterval
			}
			account.add(s)
			left -= s.bytes
		}
		if took > direct+promisedDelay || c.stays && onCluster > firstTrial {
			t.Errorf("%s: a pull of %s takes %s, and reads from the cluster for %s", name, direct, took, onCluster)
		}
	}
}

func TestARollOutStaysOffTheCluster(t *testing.T) {
	var account delayAccount
	for _, s := range []sample{{heldUp: true}, {bytes: mib, minRate: mib}, {minRate: mib}} {
		s.neighbour = true
		s.inChain = true
		for range maxReserve / sampleInterval {
			account.add(s)
		}
		if account.trust() != trustAll {
			t.Fatalf("the edge leaves its chain after %+v", s)
		}
	}
}

func TestManyBadNeighboursDelayManyLayersOnce(t *testing.T) {
	for name, c := range map[string]struct {
		answer func(right []byte) []byte
		chunk  int
	}{
		"silent":          {func([]byte) []byte { return nil }, 1},
		"trickling":       {slices.Clone[[]byte], 8 << 10},
		"stalling midway": {func(right []byte) []byte { return right[:mib/2] }, mib},
		"only promising":  {func([]byte) []byte { return make([]byte, 1000) }, 1},
		"slowly wrong":    {func(right []byte) []byte { return right[1+frameBytes:] }, 32 << 10},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			s, alone := r.edge(roomy), r.config(roomy)
			alone.Listener = nil
			direct := r.open(alone)
			var delay time.Duration
			for range 8 {
				g := r.blob(mib)
				answer := c.answer(r.stream(g))
				for range 4 {
					r.pretend(g, func(w http.ResponseWriter, _ *http.Request) {
						for part := range slices.Chunk(answer, c.chunk) {
							w.Write(part)
							if http.NewResponseController(w).Flush() != nil || loop.Sleep(t.Context(), 2*sampleInterval) != nil {
								return
							}
						}
						<-t.Context().Done()
					})
				}
				began := time.Now()
				r.must(r.pull(s, g))
				between := time.Now()
				r.must(r.pull(direct, g))
				delay += between.Sub(began) - time.Since(between)
			}
			t.Log("the delay is", delay)
			if delay > 3*promisedDelay { // The machine may be busy. TestDelayAccount has the exact bound.
				t.Error("that is too long")
			}
		})
	}
}

func TestANeighbourIsUnreachableUntilItAnswers(t *testing.T) {
	r := newRig(t)
	s, frozen, g := r.edge(roomy), r.config(roomy), r.blob(mib)
	r.must(frozen.Client.Call(t.Context(), PathTrack, Progress{g.Signed, chain.Report{Address: frozen.Address, Offset: g.Size, Done: true}}, nil))
	r.must(r.pull(s, g))
	if got := s.Unreachable(); len(got) != 1 || got[0].Address != frozen.Address {
		t.Fatalf("the edge can't reach %v", got)
	}
	r.open(frozen)
	for deadline := time.Now().Add(time.Minute); len(s.Unreachable()) > 0; r.must(loop.Sleep(t.Context(), sampleInterval)) {
		if time.Now().After(deadline) {
			t.Fatal("the neighbour stays listed")
		}
	}
}
