package swarm

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// line returns edges that have begun to fetch a blob one after the other.
func (r *rig) line(g edgewire.Grant, count int) (edges []*Store) {
	for i := range count {
		edges = append(edges, r.edge(roomy))
		r.must(r.read(edges[i], g, 0, mib/2))
	}
	return edges
}

func TestEdgesFeedEachOtherWhileTheyReceive(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newHeldRig(t)
		g := r.blob(5 * mib)
		edges := r.line(g, 6)
		r.release()
		var fromCluster uint64
		for _, s := range edges {
			r.must(r.pull(s, g))
			fromCluster += s.Stats().FromCluster
		}
		if fromCluster != g.Size {
			t.Errorf("the cluster has sent %d bytes of a blob of %d", fromCluster, g.Size)
		}
	})
}

func TestAClientThatHangsUpHoldsNoNeighbourUp(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		parent, child, g := r.edge(24*mib), r.edge(roomy), r.blob(20*mib)
		r.must(r.read(parent, g, 0, 100))
		r.must(r.pull(child, g))
		if got := child.Stats(); got.FromNeighbours != g.Size || got.Replaced > 0 {
			t.Errorf("the child says %+v", got)
		}
	})
}

func TestNeighboursLearnANewAddress(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newHeldRig(t)
		cfg, g := r.config(roomy), r.blob(2*mib)
		cfg.Address = r.config(roomy).Address
		parent := r.open(cfg)
		parent.SetAddress(cfg.Listener.Addr().String())
		r.must(r.read(parent, g, 0, 100))
		if got := r.line(g, 1)[0].Stats(); got.FromNeighbours == 0 {
			t.Errorf("the child says %+v", got)
		}
	})
}

func TestANeighbourThatHasEnrolledAnewIsNoFailure(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		s, g := r.edge(roomy), r.blob(mib)
		former := chain.Report{Address: r.edge(roomy).cfg.Address, Offset: g.Size, Done: true}
		r.must(r.config(0).Client.Call(t.Context(), PathTrack, Progress{g.Signed, former}, nil))
		r.must(r.pull(s, g))
		if got := s.Stats(); got.Replaced > 0 {
			t.Errorf("the edge says %+v", got)
		}
	})
}

func TestPullsSurviveDeadEdges(t *testing.T) {
	for name, noTracker := range map[string]bool{"with a tracker": false, "without one": true} {
		nettest.Subtest(t, name, func(t *testing.T) {
			r := newHeldRig(t)
			g := r.blob(3 * mib)
			edges := r.line(g, 5)
			r.noTracker.Store(noTracker)
			for _, dead := range []int{0, 2, 3} {
				edges[dead].Close()
			}
			r.release()
			for _, s := range []*Store{edges[4], edges[1]} {
				r.must(r.pull(s, g))
				if got := s.Stats(); got.FromCluster+got.FromNeighbours != g.Size {
					t.Errorf("the edge did not go on at the same frame: %+v", got)
				}
			}
		})
	}
}

func TestBadNeighboursAreReplaced(t *testing.T) {
	const second = 1 + frameBytes
	for name, c := range map[string]struct {
		answer func(right, other []byte) []byte
		wrong  uint64
	}{
		"a changed byte": {func(right, _ []byte) []byte { right[second+9]++; return right }, 1},
		"another frame":  {func(right, _ []byte) []byte { return right[second:] }, 1},
		"another blob":   {func(_, other []byte) []byte { return other }, 1},
		"frozen":         {func(right, _ []byte) []byte { return right[:second+9000] }, 0},
	} {
		nettest.Subtest(t, name, func(t *testing.T) {
			r := newRig(t)
			s, g := r.edge(roomy), r.blob(mib)
			answer := c.answer(r.stream(g), r.stream(r.blob(mib)))
			var asked atomic.Bool
			r.pretend(g, func(w http.ResponseWriter, _ *http.Request) {
				asked.Store(true)
				w.Write(answer)
				<-t.Context().Done()
			})
			r.must(r.pull(s, g))
			if !asked.Load() {
				t.Error("the edge has not asked the bad neighbour")
			}
			if got := s.Stats(); got.WrongPieces != c.wrong || got.FromCluster == 0 {
				t.Errorf("the edge says %+v", got)
			}
		})
	}
}

func TestANeighbourThatOnlyPromisesIsReplaced(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		g := r.blob(mib)
		r.pretend(g, r.promise)
		r.must(r.pull(r.edge(roomy), g))
	})
}

func TestASlowLinkIsNotSilent(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		s, g := r.edge(roomy), r.blob(mib)
		answer := r.stream(g)
		r.pretend(g, func(w http.ResponseWriter, _ *http.Request) {
			pace := time.Tick(neighbourPatience.First / 20) // So the first frame takes longer than any silence may.
			for part := range slices.Chunk(answer[:frameBytes], frameBytes/32) {
				w.Write(part)
				<-pace
			}
			w.Write(answer[frameBytes:])
		})
		slow := &stream{store: s, grant: g}
		r.must(s.cfg.Client.Call(t.Context(), PathTrack, Progress{g.Signed, chain.Report{Address: s.cfg.Address}}, &slow.from))
		slow.ctx, slow.cut = context.WithCancelCause(t.Context())
		defer slow.close()
		r.must(slow.readFrame())
	})
}

func TestARemovedEdgeStopsFetching(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newHeldRig(t)
		g := r.blob(2 * mib)
		edges := r.line(g, 2)
		r.refuses.Store(true)
		if err := r.pull(edges[1], g); !isRefusal(err) {
			t.Errorf("the pull ends with %v", err)
		}
	})
}

// A removed edge may ignore that its reports are refused, so its senders must end the streams.
func TestSendersDropARemovedEdge(t *testing.T) {
	for _, sender := range []string{"a node", "a neighbour"} {
		nettest.Subtest(t, sender, func(t *testing.T) {
			r := newHeldRig(t)
			g := r.blob(3 * mib)
			s, remove := &stream{store: r.edge(roomy), grant: g}, func() { r.refuses.Store(true) }
			if sender == "a neighbour" {
				parent := r.line(g, 1)[0]
				r.must(s.store.cfg.Client.Call(t.Context(), PathTrack, Progress{g.Signed, chain.Report{Address: s.store.cfg.Address}}, &s.from))
				remove = func() { parent.SetEpoch(r.epoch.Add(1)) }
			}
			s.ctx, s.cut = context.WithCancelCause(t.Context())
			defer s.close()
			for range mib / contentBytes {
				r.must(s.readFrame())
			}
			remove()
			r.release()
			if s.readFrame() == nil {
				t.Error("the edge gets another frame")
			}
		})
	}
}

func TestTheOthersGoOnAfterARemoval(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newHeldRig(t)
		g := r.blob(3 * mib)
		edges := r.line(g, 3)
		r.epoch.Store(1)
		for _, s := range edges {
			s.SetEpoch(1)
		}
		r.release()
		r.must(r.pull(edges[2], g))
		if got := edges[2].Stats(); got.FromNeighbours != g.Size || got.Replaced > 0 {
			t.Errorf("the edge says %+v", got)
		}
	})
}

func TestNeighboursNeedATicket(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		parent, child, g := r.edge(roomy), r.edge(roomy), r.blob(100)
		r.must(r.pull(parent, g))
		from, to := parent.cfg.Client.Self().ID, child.cfg.Client.Self().ID
		for name, c := range map[string]struct {
			signer        *edgewire.Authority
			parent, child string
			life          time.Duration
		}{
			"valid":          {r.signer, from, to, time.Hour},
			"expired":        {r.signer, from, to, -time.Hour},
			"another child":  {r.signer, from, from, time.Hour},
			"another parent": {r.signer, to, to, time.Hour},
			"another group":  {edgewire.NewAuthority("g", []byte(strings.Repeat("x", 32))), from, to, time.Hour},
		} {
			signed, err := c.signer.Sign(purposeTicket, ticket{blobOf(g), c.parent, c.child, 0}, time.Now().Add(c.life))
			r.must(err)
			s := &stream{store: child, grant: g, from: Assignment{Parent: chain.Parent{ID: from, Address: parent.cfg.Address}, Ticket: signed}}
			s.ctx, s.cut = context.WithCancelCause(t.Context())
			if err := s.readFrame(); (err == nil) != (name == "valid") {
				t.Errorf("%s: the read returns %v", name, err)
			}
			s.close()
		}
	})
}

func TestGroupsAndSitesAreApart(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		for _, c := range []struct{ id, group, zone, parent string }{
			{"1", "g", "a/1", ""}, {"2", "h", "a/1", ""}, {"3", "g", "b/1", ""}, {"4", "g", "a/2", "1"},
		} {
			a, err := r.tracker.Assign(t.Context(), r.signer, edgewire.Edge{ID: c.id, Group: c.group}, 0, Blob{}, chain.Report{Zone: c.zone, Address: "host:1"})
			if err != nil || a.Parent.ID != c.parent {
				t.Errorf("%+v gets the parent %q: %v", c, a.Parent.ID, err)
			}
		}
	})
}

func TestANodeThatFailsAfterAPauseIsLeft(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		r := newRig(t)
		listener := r.links.listen()
		var asked atomic.Bool
		broken := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			asked.Store(true)
			w.Write([]byte{markPause})
		})}
		go func() { _ = broken.Serve(listener) }()
		defer broken.Close()
		for edges := 0; !asked.Load(); edges++ { // Each begins with a random one of two nodes.
			if edges == 100 {
				t.Fatal("no edge has asked the broken node")
			}
			s := r.open(r.config(roomy, "http://"+listener.Addr().String()))
			r.must(r.pull(s, r.blob(100)))
		}
	})
}
