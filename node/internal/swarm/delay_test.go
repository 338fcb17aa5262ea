package swarm

import (
	"net/http"
	"slices"
	"sync/atomic"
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
	longChain := sample{inChain: true, heldUp: true, ahead: 5, streams: 1}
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
		"held up in a chain":   {rate: steady(0), kind: longChain},
		"held up often":        {rate: func(second int) float64 { return float64(second % 3 / 2) }, kind: longChain},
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

func (a *delayAccount) addFor(d time.Duration, s sample) {
	for range d / sampleInterval {
		a.add(s)
	}
}

func TestARollOutStaysOffTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		ahead int
		rate  float64
		first time.Duration
	}{
		"50 hosts at 20 Mbit/s":    {49, 2.5e6, 16 * time.Second},
		"5,000 hosts at 10 Gbit/s": {4999, 1.25e9, 6 * time.Second},
		"a busy cluster":           {15, 2.5e6, 20 * time.Second},
		"far behind a dead host":   {20, 1.25e9, neighbourPatience.First},
	} {
		paused := sample{neighbour: true, inChain: true, streams: 3, ahead: c.ahead, bestRate: c.rate, minRate: c.rate / 4}
		waiting, flowing := paused, paused
		waiting.heldUp = true
		flowing.bytes = c.rate * sampleInterval.Seconds()
		var account delayAccount
		account.addFor(c.first, waiting)
		account.addFor(maxReserve, flowing)
		account.addFor(maxReserve, paused)
		if account.trust() != trustAll {
			t.Errorf("%s: the edge leaves its chain: %+v", name, account)
		}
	}
}

func TestEdgesGoBackFromAnOverrunCluster(t *testing.T) {
	var account delayAccount
	account.addFor(2*time.Second, sample{neighbour: true, inChain: true, bytes: 100 * mib})
	account.addFor(promisedDelay, sample{neighbour: true, inChain: true, heldUp: true})
	if account.trust() != trustNone {
		t.Fatal("the edge does not try the cluster")
	}
	account.addFor(firstTrial, sample{cluster: true, bytes: mib})
	if account.trust() != trustAll {
		t.Error("the edge stays with a cluster that is far slower than its chain")
	}
}

func TestEdgesGoBackToAChainThatMovesAgain(t *testing.T) {
	for minRate, want := range map[float64]trust{0: trustNone, mib: trustAll} {
		var account delayAccount
		account.addFor(promisedDelay, sample{neighbour: true, inChain: true, heldUp: true})
		account.addFor(firstTrial+laterTrial, sample{cluster: true, bytes: mib, minRate: minRate})
		if got := account.trust(); got != want {
			t.Errorf("with a rate of %v the trust is %d, want %d", minRate, got, want)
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
			s := r.edge(roomy)
			const layers = 10
			delayed := 0
			for range layers {
				var asked atomic.Bool
				g := r.blob(mib)
				answer := c.answer(r.stream(g))
				for range 4 {
					r.pretend(g, func(w http.ResponseWriter, _ *http.Request) {
						asked.Store(true)
						for part := range slices.Chunk(answer, c.chunk) {
							w.Write(part)
							if http.NewResponseController(w).Flush() != nil || loop.Sleep(t.Context(), 2*sampleInterval) != nil {
								return
							}
						}
						<-t.Context().Done()
					})
				}
				r.must(r.pull(s, g))
				if asked.Load() {
					delayed++
				}
			}
			if delayed > layers/2 { // Each measurement of the cluster may bring another try. TestDelayAccount has the times.
				t.Errorf("%d of %d layers have waited for a neighbour", delayed, layers)
			}
		})
	}
}

func TestAStuckChainIsLeft(t *testing.T) {
	r := newRig(t)
	g := r.blob(mib)
	var promises atomic.Int64
	for range 5 {
		r.pretendWith(g, chain.Report{}, func(w http.ResponseWriter, _ *http.Request) {
			for pace := time.Tick(waitingInterval); send(w, markWaiting, nil) == nil; <-pace {
				promises.Add(1)
			}
		})
	}
	s := r.edge(roomy)
	r.must(r.pull(s, g))
	if promises.Load() == 0 || trust(s.detours.trust.Load()) == trustAll {
		t.Errorf("the edge has not counted %d promises as a delay", promises.Load())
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
