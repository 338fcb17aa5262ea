package systemtest

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/atoll/dev"
)

var layerGB = flag.Int64("layer-gb", 0, "TestLargeLayer takes a layer of so many GB, and compares its speed with that of blobs of 64 MiB")

const (
	parallelRanges = 16
	// The layer and the small blobs take layerTurns turns, so that both meet the same load on the machine.
	layerTurns    = 5
	minLayerSpeed = 0.9
	maxNodeMiB    = 150
)

// A layer of ten times a node's cache is pushed and pulled in all the ways that clients of models have.
func TestLargeLayer(t *testing.T) {
	size, smallSize := int64(100_000_000), int64(200_000)
	if *layerGB > 0 {
		alone(t)
		size, smallSize = *layerGB*1_000_000_000, 64<<20
	} else {
		besideOthers(t)
	}
	l := largeLayer{layer: newWeights(size)}
	for range layerTurns * parallelRanges {
		l.small = append(l.small, newWeights(smallSize))
	}
	t.Run("one request", func(t *testing.T) {
		l.start(t)
		l.push(l.pushInOneRequest(l.layer))
		whole, err := l.download(0, l.layer, 0, size)
		must(t, err)
		defer whole.Close()
		l.compare("whole pull", size, func(_, to int64) { must(t, whole.readTo(to)) }, func(small []*weights) {
			for _, w := range small {
				must(t, l.pull(0, w, 0, w.size))
			}
		})
		l.pullWhileNodeDies(parallelRanges)
	})
	t.Run("chunks", func(t *testing.T) {
		l.start(t)
		l.push(l.pushInChunks(l.layer))
		l.compare("parallel ranges", size, func(from, to int64) {
			l.inParallel(parallelRanges, func(i int64, node int) error {
				return l.pull(node, l.layer, from+(to-from)*i/parallelRanges, from+(to-from)*(i+1)/parallelRanges)
			})
		}, func(small []*weights) {
			l.inParallel(parallelRanges, func(i int64, node int) error { return l.pull(node, small[i], 0, smallSize) })
		})
		l.pullWhileNodeDies(1)
	})
}

type largeLayer struct {
	*modelClient
	layer *weights
	small []*weights
	// peakKiB is the most anonymous memory that a node has had since checkMemory was called.
	peakKiB atomic.Int64
}

// start starts a new cluster, so that the disk has one copy of the layer at a time.
func (l *largeLayer) start(t *testing.T) {
	c := startDev(t, t.TempDir(), "--auth", fmt.Sprint("--set=cache-bytes=", l.layer.size/10))
	t.Cleanup(c.stop)
	c.waitHealthy()
	l.modelClient = newModelClient(c)
	go func() {
		for tick := time.Tick(50 * time.Millisecond); t.Context().Err() == nil; <-tick {
			l.sampleMemory(c.dir)
		}
	}()
}

// sampleMemory skips what it can't read, since nodes come and go.
func (l *largeLayer) sampleMemory(dir string) {
	file, _ := dev.ReadFile(dir)
	for _, n := range file.Nodes {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID))
		_, value, _ := strings.Cut(string(status), "RssAnon:")
		var kib int64
		if _, err := fmt.Sscan(value, &kib); err == nil && kib > l.peakKiB.Load() {
			l.peakKiB.Store(kib)
		}
	}
}

// checkMemory checks and returns the peak since the last call.
func (l *largeLayer) checkMemory() (mib int64) {
	l.sampleMemory(l.dir)
	if mib = l.peakKiB.Swap(0) >> 10; mib == 0 || mib >= maxNodeMiB {
		l.t.Errorf("a node had %d MiB of anonymous memory", mib)
	}
	return mib
}

// compare times the transfer of so many bytes of the layer against that of the small blobs.
func (l *largeLayer) compare(what string, size int64, large func(from, to int64), small func([]*weights)) {
	var largeTook, smallTook time.Duration
	var mib []int64
	for turn := range int64(layerTurns) {
		l.logIn()
		began := time.Now()
		large(size*turn/layerTurns, size*(turn+1)/layerTurns)
		largeTook, began = largeTook+time.Since(began), time.Now()
		small(l.small[turn*parallelRanges:][:parallelRanges])
		smallTook, mib = smallTook+time.Since(began), append(mib, l.checkMemory())
	}
	speed := float64(size) / 1e6 / largeTook.Seconds()
	smallSpeed := float64(len(l.small)) * float64(l.small[0].size) / 1e6 / smallTook.Seconds()
	l.t.Logf("%s: %.0f MB/s, %.2f times the %.0f MB/s of small blobs; MiB in each turn: %v", what, speed, speed/smallSpeed, smallSpeed, mib)
	if *layerGB > 0 && speed < minLayerSpeed*smallSpeed {
		l.t.Errorf("%s: that is less than %g times", what, minLayerSpeed)
	}
}

// push pushes all blobs. A holder dies before the last hundredth of the layer, and comes back after it.
func (l *largeLayer) push(send func(from, to int64)) {
	most := l.layer.size / 100 * 99
	l.compare("push", most, send, func(small []*weights) {
		for _, w := range small {
			l.pushInOneRequest(w)(0, w.size)
		}
	})
	l.kill("n3")
	send(most, l.layer.size)
	l.restart("n3")
	l.waitHealthy()
	l.logIn()
	l.t.Logf("push while a node dies: %d MiB", l.checkMemory())
}

// pullWhileNodeDies pulls the layer in so many parts, and kills a node after a quarter of each. Only the clients of that
// node may notice. They resume at another.
func (l *largeLayer) pullWhileNodeDies(parts int64) {
	const victim = 2
	l.logIn()
	downloads, size, began := make([]*download, parts), l.layer.size, time.Now()
	l.inParallel(parts, func(i int64, node int) (err error) {
		if downloads[i], err = l.download(node, l.layer, size*i/parts, size*(i+1)/parts); err != nil {
			return err
		}
		return downloads[i].readTo(downloads[i].position + size/parts/4)
	})
	l.logIn()
	l.kill(fmt.Sprint("n", victim+1))
	l.inParallel(parts, func(i int64, node int) error {
		d := downloads[i]
		defer d.Close()
		if err := d.readTo(d.end); err == nil || node != victim || errors.Is(err, errWrongBytes) {
			return err
		}
		return l.pull(0, l.layer, d.position, d.end)
	})
	l.t.Logf("pull with %d requests while a node dies: %.0f MB/s, %d MiB", parts, float64(size)/1e6/time.Since(began).Seconds(), l.checkMemory())
}

// inParallel runs so many clients, spread over the nodes.
func (l *largeLayer) inParallel(clients int64, run func(i int64, node int) error) {
	var all errgroup.Group
	for i := range clients {
		all.Go(func() error { return run(i, int(i)%len(l.urls)) })
	}
	must(l.t, all.Wait())
}
