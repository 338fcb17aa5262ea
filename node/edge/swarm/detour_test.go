package swarm

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const promisedDelay = 3 * time.Second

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
		nettest.Subtest(t, name, func(t *testing.T) {
			r := newRig(t)
			s := r.edge(roomy)
			const layers = 10
			var asked atomic.Bool
			began := time.Now()
			for range layers {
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
			}
			if took := time.Since(began); took > promisedDelay {
				t.Errorf("the layers take %s, and no time from the cluster", took)
			}
			if !asked.Load() {
				t.Error("the edge has asked no bad neighbour")
			}
		})
	}
}

func TestASlowClusterSendsOneCopy(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newHeldRig(t)
		g := r.blob(3 * mib)
		edges := r.line(g, 5)
		time.AfterFunc(2*promisedDelay, r.release)
		for i, s := range edges[1:] {
			r.must(r.pull(s, g))
			if got := s.Stats().FromCluster; got > 0 {
				t.Errorf("child %d has blamed its parent for the cluster's pause, and fetched %d bytes", i, got)
			}
		}
	})
}

func TestStreamWithoutPartsGetsWholeFrames(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newHeldRig(t)
		g := r.blob(2 * mib)
		r.links.limit(r.line(g, 1)[0].cfg.Address, 0, remoteRate)
		s := r.edge(roomy)
		fromNode, fromParent := &stream{store: s, grant: g}, &stream{store: s, grant: g}
		r.must(s.cfg.Client.Call(t.Context(), PathTrack, Progress{g.Signed, chain.Report{Address: s.cfg.Address}}, &fromParent.from))
		if !fromParent.isFromNeighbour() {
			t.Fatal("the edge gets no parent")
		}
		time.AfterFunc(time.Second, r.release)
		var reads errgroup.Group
		for _, source := range []*stream{fromNode, fromParent} {
			source.ctx, source.cut = context.WithCancelCause(t.Context())
			defer source.close()
			r.must(source.connect())
			reads.Go(func() error {
				answer, err := io.ReadAll(source.body)
				for frame := range slices.Chunk(r.stream(g), 1+frameBytes) {
					var isNext bool
					if answer, isNext = bytes.CutPrefix(bytes.TrimLeft(answer, string(rune(markWaiting))), frame); !isNext {
						return fmt.Errorf("the answer of %q lacks a whole frame", source.from.Parent.Address)
					}
				}
				return err
			})
		}
		r.must(reads.Wait())
	})
}

func TestANeighbourIsUnreachableUntilItAnswers(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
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
	})
}

// remoteRate is that of a cluster which is far slower than a healthy neighbour.
const remoteRate = mib

// expectPromise pulls a blob while the cluster sends at remoteRate.
func (r *rig) expectPromise(s *Store, g edgewire.Grant) {
	r.t.Helper()
	r.links.limit(r.cluster, remoteRate, 0)
	began := time.Now()
	r.must(r.pull(s, g))
	direct := time.Duration(g.Size) * time.Second / remoteRate
	if delay := time.Since(began) - direct; delay > promisedDelay {
		r.t.Errorf("the neighbours cost %s", delay)
	}
}

func TestAPullDoesNotSpendTheLeadOfTheLast(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		parent, s, first, second := r.edge(roomy), r.edge(roomy), r.blob(12*mib), r.blob(mib)
		r.must(r.pull(parent, first))
		r.links.limit(parent.cfg.Address, 4*remoteRate, 0)
		r.expectPromise(s, first)
		r.must(loop.Sleep(t.Context(), 2*leadIdle))
		r.pretend(second, r.promise)
		r.expectPromise(s, second)
		if got := s.Stats().Detours; got != 1 {
			t.Errorf("the edge counts %d detours", got)
		}
	})
}

func TestAParentThatOnlyWinsProbesIsLeft(t *testing.T) {
	needtest.Long(t, "moves many blobs")
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		g := r.blob(40 * mib)
		answer := r.stream(g)
		r.pretend(g, func(w http.ResponseWriter, request *http.Request) {
			var want Want
			if err := edgewire.ReadJSON(w, request, &want); err != nil {
				return
			}
			for part := range slices.Chunk(answer[want.From*(1+frameBytes):], readBytes) {
				w.Write(part)
				if want.Probe == 0 && loop.Sleep(request.Context(), time.Second/4) != nil {
					return
				}
			}
		})
		r.expectPromise(r.edge(roomy), g)
	})
}

// The slow layer could not catch up later, since the cluster limits each connection.
func TestFastLayersDoNotHideASlowOne(t *testing.T) {
	for _, percent := range []int{10, 50, 80} {
		nettest.Subtest(t, fmt.Sprint("parent at ", percent, " percent"), func(t *testing.T) {
			const rate, size = hostRate / 5, 12 * mib
			r := &rollOut{rig: newRig(t)}
			slow, fast, s := r.edge(roomy), r.edge(roomy), r.edge(roomy)
			r.layers = []edgewire.Grant{r.blob(size), r.blob(size / 2), r.blob(size / 2)}
			for i, parent := range []*Store{slow, fast, fast} {
				r.must(r.pull(parent, r.layers[i]))
			}
			r.links.limitConnections(r.cluster, rate)
			r.links.limit(slow.cfg.Address, rate*percent/100, 0)
			r.links.limit(s.cfg.Address, 0, hostRate)
			r.edges = []*Store{s}
			if delay := r.run() - size*time.Second/rate; delay > promisedDelay {
				t.Errorf("the slow parent costs %s", delay)
			}
		})
	}
}
