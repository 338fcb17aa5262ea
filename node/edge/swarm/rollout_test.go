package swarm

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

var (
	rollOutHosts  = flag.Int("roll-out-hosts", 8, "hosts in TestRollOuts")
	rollOutLayers = flag.Int("roll-out-layers", 4, "layers in TestRollOuts")
)

const (
	// hostRate is that of a healthy host's link, in bytes a second.
	hostRate     = 2_500_000
	layersAtOnce = 3
	// midway is when faults begin that are not there from the start.
	midway = 4 * time.Second
)

// rollOut is hosts that pull one image at the same time.
type rollOut struct {
	*rig
	layers []edgewire.Grant
	bytes  uint64
	edges  []*Store
	// impaired has the edges that would be late without neighbours too.
	impaired map[*Store]bool
}

func newRollOut(t *testing.T, clusterRate int) *rollOut {
	r := &rollOut{rig: newRig(t), impaired: map[*Store]bool{}}
	r.links.SetDefaultSpeed(nettest.Speed{Delay: time.Millisecond / 4})
	r.links.limit(r.cluster, clusterRate, 0)
	sizes := rand.New(rand.NewPCG(1, 2))
	for range *rollOutLayers {
		layer := r.blob(2*mib + sizes.IntN(6*mib))
		r.layers = append(r.layers, layer)
		r.bytes += layer.Size
	}
	for range *rollOutHosts {
		edge := r.edge(roomy)
		r.links.limit(edge.cfg.Address, hostRate, hostRate)
		r.edges = append(r.edges, edge)
	}
	return r
}

// run returns the time of the slowest pull on a host that is not impaired. The hosts begin in their order.
func (r *rollOut) run() (slowest time.Duration) {
	var pulls sync.WaitGroup
	took := make([]time.Duration, len(r.edges))
	for i, edge := range r.edges {
		r.must(loop.Sleep(r.t.Context(), 5*time.Millisecond))
		if r.impaired[edge] {
			go func() { _ = r.pullImage(edge) }() // It ends with the test.
			continue
		}
		pulls.Go(func() {
			began := time.Now()
			if err := r.pullImage(edge); err != nil {
				r.t.Errorf("host %d: %v", i, err)
			}
			took[i] = time.Since(began)
		})
	}
	pulls.Wait()
	return slices.Max(took)
}

func (r *rollOut) pullImage(edge *Store) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Hour)
	defer cancel()
	var layers errgroup.Group
	layers.SetLimit(layersAtOnce)
	for _, layer := range r.layers {
		layers.Go(func() error {
			reader, err := edge.Open(ctx, layer, 0, layer.Size)
			if err != nil {
				return err
			}
			defer reader.Close()
			_, err = io.Copy(io.Discard, reader)
			return err
		})
	}
	return layers.Wait()
}

// copies returns how often the edges have fetched the image from the cluster.
func (r *rollOut) copies() float64 {
	var bytes uint64
	for _, edge := range r.edges {
		bytes += edge.Stats().FromCluster
	}
	return float64(bytes) / float64(r.bytes)
}

// slowDown leaves hosts a percentage of their links in each direction, after a while.
func (r *rollOut) slowDown(after time.Duration, up, down int, edges ...*Store) {
	for _, edge := range edges {
		if down < 100 {
			r.impaired[edge] = true
		}
		time.AfterFunc(after, func() { r.links.limit(edge.cfg.Address, hostRate*up/100, hostRate*down/100) })
	}
}

// isolate drops what hosts send to their neighbours, after a while.
func (r *rollOut) isolate(after time.Duration, edges ...*Store) {
	time.AfterFunc(after, func() { r.eachLink(edges, r.links.Cut) })
}

func (r *rollOut) eachLink(senders []*Store, change func(from, to string)) {
	for _, sender := range senders {
		for _, receiver := range r.edges {
			change(sender.cfg.Address, receiver.cfg.Address)
		}
	}
}

// starve drops what the cluster sends to a host, after a while.
func (r *rollOut) starve(after time.Duration, edge *Store) {
	r.impaired[edge] = true
	time.AfterFunc(after, func() { r.links.Cut(r.cluster, edge.cfg.Address) })
}

func (r *rollOut) freeze(after time.Duration, edges ...*Store) {
	r.isolate(after, edges...)
	for _, edge := range edges {
		r.starve(after, edge)
	}
}

// stutter has a host send to its neighbours in only one second out of two.
func (r *rollOut) stutter(edge *Store) {
	for at := time.Second; at < time.Minute; at += 2 * time.Second {
		r.isolate(at, edge)
		time.AfterFunc(at+time.Second, func() { r.eachLink([]*Store{edge}, r.links.Heal) })
	}
}

// stall has the cluster send some hosts next to nothing while they first probe it.
func (r *rollOut) stall(edges ...*Store) {
	for _, edge := range edges {
		r.links.limitPair(r.cluster, edge.cfg.Address, hostRate/50)
		time.AfterFunc(2*probeAfter, func() { r.links.limitPair(r.cluster, edge.cfg.Address, 0) })
	}
}

// addStuckChain puts neighbours ahead of all hosts that only ever promise a frame.
func (r *rollOut) addStuckChain(length int) {
	for _, layer := range r.layers {
		for range length {
			r.pretendWith(layer, chain.Report{Rate: hostRate}, r.promise)
		}
	}
}

func (r *rig) promise(w http.ResponseWriter, request *http.Request) {
	for send(w, []byte{markWaiting}) == nil {
		if loop.Sleep(request.Context(), waitingInterval) != nil {
			return
		}
	}
}

var rollOutFaults = map[string]func(r *rollOut){
	"none":                       func(*rollOut) {},
	"the first is slow":          func(r *rollOut) { r.slowDown(0, 10, 10, r.edges[0]) },
	"the first is a little slow": func(r *rollOut) { r.slowDown(0, 60, 60, r.edges[0]) },
	"the first starves":          func(r *rollOut) { r.starve(midway, r.edges[0]) },
	"the first freezes at once":  func(r *rollOut) { r.freeze(50*time.Millisecond, r.edges[0]) },
	"one becomes slow":           func(r *rollOut) { r.slowDown(midway, 100, 5, r.edges[2]) },
	"one stutters":               func(r *rollOut) { r.stutter(r.edges[1]) },
	"three freeze":               func(r *rollOut) { r.freeze(midway, r.edges[1:4]...) },
	"all send slowly":            func(r *rollOut) { r.slowDown(0, 10, 100, r.edges...) },
	"all are isolated":           func(r *rollOut) { r.isolate(0, r.edges...) },
	"all become isolated":        func(r *rollOut) { r.isolate(midway, r.edges...) },
	"all wait for the tracker":   func(r *rollOut) { r.trackerHangs.Store(true) },
	"the first is fast":          func(r *rollOut) { r.links.limit(r.edges[0].cfg.Address, 4*hostRate, 4*hostRate) },
	"a stall spoils some probes": func(r *rollOut) { r.slowDown(0, 55, 55, r.edges[0]); r.stall(r.edges[1:3]...) },
	"a stall spoils all probes":  func(r *rollOut) { r.slowDown(0, 55, 55, r.edges[0]); r.stall(r.edges[1:]...) },
	"thirty are stuck":           func(r *rollOut) { r.addStuckChain(30) },
}

// Without edges, the hosts would at best share the cluster's links evenly, and lose no time at all.
func TestRollOuts(t *testing.T) {
	needtest.Slow(t, "it moves gigabytes")
	for cluster, clusterRate := range map[string]int{"ample": *rollOutHosts * hostRate, "three links": 3 * hostRate, "remote": hostRate / 2} {
		for fault, arrange := range rollOutFaults {
			nettest.Subtest(t, cluster+"/"+fault, func(t *testing.T) {
				r := newRollOut(t, clusterRate)
				arrange(r)
				took := r.run().Seconds()
				share := min(hostRate, clusterRate/(len(r.edges)-len(r.impaired)))
				direct := float64(r.bytes) / float64(share)
				sent := float64(r.links.sentBy(r.cluster)) / float64(r.bytes)
				t.Logf("%s: %.1f s, %+.1f s against the cluster, %.1f copies, %.1f with discarded bytes", t.Name(), took, took-direct, r.copies(), sent)
				if took <= midway.Seconds() {
					t.Errorf("the pulls end after %.1f s, before some faults begin: give more -roll-out-layers", took)
				}
				if took > direct+promisedDelay.Seconds() {
					t.Errorf("a pull takes %.1f s, and %.1f s from the cluster", took, direct)
				}
				if fault == "none" && cluster != "ample" && r.copies() > 1.2 {
					t.Errorf("the cluster sends %.1f copies to healthy hosts", r.copies())
				}
				canShare := !strings.HasPrefix(fault, "all")
				if canShare && cluster != "ample" && r.copies() > 0.75*float64(len(r.edges)) {
					t.Errorf("the edges stay with a crowded cluster, which sends %.1f copies", r.copies())
				}
			})
		}
	}
}

func TestALimitForEachConnectionIsNotTakenForTheClustersRate(t *testing.T) {
	for _, slower := range []int{2, 10} {
		nettest.Subtest(t, fmt.Sprint(slower, " times slower"), func(t *testing.T) {
			const rate, size = hostRate / 5, 3 * mib
			r := newRollOut(t, 0)
			r.layers = []edgewire.Grant{r.blob(size), r.blob(size), r.blob(size)}
			r.links.limitConnections(r.cluster, rate)
			for _, edge := range r.edges {
				r.links.limitConnections(edge.cfg.Address, rate/slower)
			}
			if delay := r.run() - size*time.Second/rate; delay > promisedDelay {
				t.Errorf("the neighbours cost %s", delay)
			}
		})
	}
}
