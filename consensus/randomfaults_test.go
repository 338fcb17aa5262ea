package consensus

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

var (
	faultSeeds = flag.Uint64("seeds", usualFaultSeeds, "TestRandomFaults runs the seeds from 1 to this one")
	faultSeed  = flag.Uint64("seed", 0, "TestRandomFaults runs only this seed")
)

const (
	// usualFaultSeeds is how many seeds draw every fault between them.
	usualFaultSeeds = 8
	faultsPerSeed   = 10
	// longestFaultPause is the most time between two faults, unless availability is checked. It is enough for an election.
	longestFaultPause = 1500 * time.Millisecond
	// longestOutage is how long a healthy majority may take to acknowledge a write.
	longestOutage = 20 * time.Second
)

// randomFault is something that a nemesis does.
type randomFault struct {
	name   string
	inject func(*nemesis)
}

var randomFaults = []randomFault{
	{"crash", (*nemesis).crash}, {"restart", (*nemesis).restart}, {"partition", (*nemesis).partition},
	{"one-way cut", (*nemesis).cutOneWay}, {"slow link", (*nemesis).slowDown},
	{"healing", (*nemesis).healLinks}, {"start", (*nemesis).startCrashed},
}

// Under random faults no acknowledged write is lost, no read is stale, and a healthy majority accepts writes.
// A seed fixes the faults and their order. It does not fix Raft's random timeouts, nor the order in which goroutines run.
func TestRandomFaults(t *testing.T) {
	t.Parallel()
	var drawn sync.Map
	var finished atomic.Int64
	run := func(seed uint64) {
		nettest.Subtest(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			testRandomFaults(t, seed, &drawn)
			finished.Add(1)
		})
	}
	t.Cleanup(func() {
		for _, fault := range randomFaults {
			if _, found := drawn.Load(fault.name); !found && finished.Load() >= usualFaultSeeds {
				t.Errorf("no seed has drawn a %s", fault.name)
			}
		}
	})
	if *faultSeed != 0 {
		run(*faultSeed)
		return
	}
	for _, seed := range needtest.Seeds(t, 1, *faultSeeds) {
		run(seed)
	}
}

// testRandomFaults stores the names of its faults in drawn.
func testRandomFaults(t *testing.T, seed uint64, drawn *sync.Map) {
	random := rand.New(rand.NewPCG(seed, 0))
	size := []int{3, 3, 5}[random.IntN(3)]
	snapshots := random.IntN(2) == 0
	t.Logf("%d nodes, frequent snapshots: %t. Repeat with: go test ./consensus -run TestRandomFaults -seed %d", size, snapshots, seed)
	c := form(t, size, func(cfg *Config) {
		cfg.CommitTimeout = DefaultConfig().CommitTimeout
		if snapshots {
			eager(cfg)
		}
	})
	n := &nemesis{cluster: c, random: random, began: time.Now(), load: startWorkload(c), badLinks: make(map[[2]string]bool)}

	for range faultsPerSeed {
		fault := randomFaults[random.IntN(len(randomFaults))]
		drawn.Store(fault.name, true)
		fault.inject(n)
		time.Sleep(n.durationUpTo(longestFaultPause))
		// Without a check, the next fault may hit a cluster that has not recovered yet.
		if random.IntN(2) == 0 && n.hasHealthyMajority(nil, c.ids()) {
			n.awaitWrite(c.ids()...)
		}
	}

	n.healLinks()
	n.startCrashed()
	for _, id := range c.ids() {
		n.awaitWrite(id)
	}
	n.await("a read is checked", func() bool { return n.load.checkedReads.Load() > 0 })
	if snapshots {
		n.await("a node takes a snapshot", func() bool {
			return slices.ContainsFunc(c.ids(), func(id string) bool { return c.nodes[id].storage.Record() != nil })
		})
	}
	n.load.stop()
	n.await("all nodes have caught up", func() bool {
		return !slices.ContainsFunc(c.ids(), func(id string) bool { return c.nodes[id].ReadIndex(c.ctx()) != nil })
	})
	c.agree()
	n.load.checkWrites(c.leader())
}

// nemesis injects faults into a cluster, and logs each of them.
type nemesis struct {
	*cluster
	random *rand.Rand
	began  time.Time
	load   *workload
	// badLinks are cut or slow.
	badLinks map[[2]string]bool
	// partitions are those that have not healed yet.
	partitions []partitioned
}

// partitioned is a minority that has been cut off.
type partitioned struct {
	ids   []string
	since time.Time
}

func (n *nemesis) logf(format string, args ...any) {
	n.t.Logf("%7.3f s: %s", time.Since(n.began).Seconds(), fmt.Sprintf(format, args...))
}

func (n *nemesis) durationUpTo(most time.Duration) time.Duration {
	return time.Duration(1+n.random.Int64N(most.Milliseconds())) * time.Millisecond
}

func (n *nemesis) shuffledIDs() []string {
	var ids []string
	for _, i := range n.random.Perm(len(n.nodes)) {
		ids = append(ids, n.ids()[i])
	}
	return ids
}

func (n *nemesis) crash() {
	id := n.shuffledIDs()[0]
	n.logf("crash %s", id)
	n.kill(id)
}

func (n *nemesis) restart() {
	id := n.shuffledIDs()[0]
	n.logf("restart %s", id)
	n.kill(id)
	n.load.startClient(n.start(id))
}

func (n *nemesis) kill(id string) {
	n.load.stopClient(id)
	n.nodes[id].kill()
	if err := n.nodes[id].failure(); err != nil && !errors.Is(err, ErrLogDiverged) {
		n.t.Fatalf("%s has failed: %v", id, err)
	}
}

func (n *nemesis) startCrashed() {
	for _, id := range n.ids() {
		if n.nodes[id].stop == nil {
			n.logf("start %s", id)
			n.load.startClient(n.start(id))
		}
	}
}

func (n *nemesis) partition() {
	ids := n.shuffledIDs()
	minority := 1 + n.random.IntN(len(ids)/2)
	n.logf("partition %v from %v", ids[:minority], ids[minority:])
	for _, a := range ids[:minority] {
		for _, b := range ids[minority:] {
			n.cut(a, b)
			n.cut(b, a)
		}
	}
	n.partitions = append(n.partitions, partitioned{ids[:minority], time.Now()})
}

func (n *nemesis) cutOneWay() {
	ids := n.shuffledIDs()
	n.logf("cut the link from %s to %s", ids[0], ids[1])
	n.cut(ids[0], ids[1])
}

func (n *nemesis) cut(from, to string) {
	n.network.Cut(from, to)
	n.badLinks[[2]string{from, to}] = true
}

func (n *nemesis) slowDown() {
	ids := n.shuffledIDs()
	speed := nettest.Speed{Delay: n.durationUpTo(600 * time.Millisecond), BytesPerSecond: 16 << 10 << n.random.IntN(6)}
	n.logf("slow the link from %s to %s down to %+v", ids[0], ids[1], speed)
	n.network.SetSpeed(ids[0], ids[1], speed)
	n.badLinks[[2]string{ids[0], ids[1]}] = true
}

// healLinks leaves connections open, so that old messages arrive late.
func (n *nemesis) healLinks() {
	for _, p := range n.partitions {
		if n.load.hasWrittenSince(p.since.Add(time.Nanosecond), p.ids) {
			n.t.Errorf("one of %v has acknowledged a write without a majority, or the partition has cut nothing", p.ids)
		}
	}
	n.partitions = nil
	n.logf("heal all links")
	for link := range n.badLinks {
		n.network.SetSpeed(link[0], link[1], lan)
		n.network.Heal(link[0], link[1])
	}
	clear(n.badLinks)
}

// hasHealthyMajority reports whether candidates can complete a group to a majority of running nodes with good links between them.
func (n *nemesis) hasHealthyMajority(group, candidates []string) bool {
	for i, id := range candidates {
		hasBadLink := slices.ContainsFunc(group, func(other string) bool {
			return n.badLinks[[2]string{id, other}] || n.badLinks[[2]string{other, id}]
		})
		if n.nodes[id].stop != nil && !hasBadLink && n.hasHealthyMajority(append(group, id), candidates[i+1:]) {
			return true
		}
	}
	return 2*len(group) > len(n.nodes)
}

// awaitWrite waits until one of the nodes has acknowledged a write that begins from now on.
func (n *nemesis) awaitWrite(ids ...string) {
	since := time.Now()
	n.await(fmt.Sprintf("one of %v acknowledges a write", ids), func() bool { return n.load.hasWrittenSince(since, ids) })
	n.logf("one of %v has acknowledged a write after %s", ids, time.Since(since).Round(time.Millisecond))
}

// await waits for a condition. Meanwhile it restarts nodes that ask for it, as a service manager would.
func (n *nemesis) await(what string, condition func() bool) {
	waittest.For(n.t, longestOutage, what, func() bool {
		for _, id := range n.ids() {
			if node := n.nodes[id]; node.stop != nil && node.failure() != nil {
				n.logf("restart %s after: %v", id, node.failure())
				n.kill(id)
				n.load.startClient(n.start(id))
			}
		}
		return condition()
	})
}
