// Package nemesis injects faults into a cluster and heals them. All are faults that atoll promises to survive, so that every
// anomaly is a bug.
package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

const (
	// calm is the average time between two faults.
	calm = 4 * time.Second
	// recoverTimeout is the time for all nodes to get ready after a fault.
	recoverTimeout = 60 * time.Second
	// healTimeout is the time for an operator's commands that heal a fault.
	healTimeout = 5 * time.Minute
	// leaderTimeout is how long to wait for a leader before a fault of the leader is skipped.
	leaderTimeout = 10 * time.Second
	// spareTimeout is how long to wait until a node's data is no longer needed, in spite of other faults.
	spareTimeout = 90 * time.Second
)

// Field is what a nemesis works on, and with.
type Field struct {
	Cluster *cluster.Cluster
	// Network is nil if links can't be changed. Its hosts have the nodes' names.
	Network *netlab.Network
	// ClientHost is the host of the network that requests come from.
	ClientHost string
	Rand       *rand.Rand
	History    *history.Log
	Log        func(format string, args ...any)
	// ClockFile returns the file with the offset of a node's clock; nil if clocks can't be changed.
	ClockFile func(node string) string
	// Current is the program under test. Previous is that of an older release, if the run upgrades from one.
	Current, Previous string
	// Clients keeps all clients waiting between two of their steps while it is locked.
	Clients sync.Locker
	// Alone is true if there is no other fault at the same time.
	Alone bool
}

// Need is a requirement that not every machine meets.
type Need string

// What nemeses need.
const (
	NeedNetwork  Need = "a network of its own (root on Linux)"
	NeedDisks    Need = "disks of its own (root on Linux)"
	NeedTrace    Need = "strace, as root on Linux"
	NeedSpare    Need = "a spare node"
	NeedPrevious Need = "the program of another release (--previous)"
	NeedClock    Need = "a program whose clock can jump"
	NeedZones    Need = "nodes in zones (--topology)"
	NeedTLS      Need = "TLS at the registry port"
	NeedFloating Need = "floating addresses (--floating)"
)

// Group is what a nemesis affects. Two faults at a time are of different groups, one of them Links or Clocks.
type Group string

// The groups.
const (
	Processes Group = "processes"
	Links     Group = "links"
	Disks     Group = "disks"
	Data      Group = "data"
	Clocks    Group = "clocks"
	Members   Group = "members"
	Clients   Group = "clients"
)

// Nemesis is a kind of fault.
type Nemesis struct {
	Name string
	// Does describes the fault.
	Does  string
	Group Group
	Needs []Need
	// Exits is true if nodes may end by themselves rather than continue.
	Exits bool
	// Destroys is true if a node's data is lost or damaged. All blobs must have all their shards before such a fault, and
	// before the next one.
	Destroys bool
	// Unmixed excludes it from mixes, since its effect outlasts the fault, or it is an extreme of others that are in them.
	Unmixed bool
	// Strike injects the fault, records its visible effect, and heals it before it returns, even after the end of ctx. It fails
	// if it can't inject or heal the fault.
	Strike func(ctx context.Context, f *Field) error

	// solitary is true if atoll's promise holds only without another fault at the same time.
	solitary bool
	// timed is true if the fault tests how soon clients are served. It comes alone in its own turn, and may accompany others.
	timed bool
}

// All returns all nemeses.
func All() []Nemesis {
	return slices.Concat(processes(), links(), halfBroken(), disks(), data(), clocks(), members(), copies(), wideRollbacks(), elections(), zones(), clientSide())
}

// Find returns the nemeses of a list separated by commas; "mix" stands for all that are not Unmixed.
func Find(names string) ([]Nemesis, error) {
	if names == "none" {
		return nil, nil
	}
	all := All()
	if names == "mix" {
		return slices.DeleteFunc(all, func(n Nemesis) bool { return n.Unmixed }), nil
	}
	var found []Nemesis
	var known []string
	for _, n := range all {
		known = append(known, n.Name)
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, fmt.Errorf("unknown nemesis %q: choose none, mix, %s", name, strings.Join(known, ", "))
		}
		found = append(found, all[i])
	}
	return found, nil
}

// Missing returns the unmet needs of a nemesis.
func (f *Field) Missing(n Nemesis) []Need {
	var missing []Need
	for _, need := range n.Needs {
		if !f.has(need) {
			missing = append(missing, need)
		}
	}
	return missing
}

func (f *Field) has(need Need) bool {
	switch need {
	case NeedNetwork:
		return f.Network != nil
	case NeedDisks:
		return len(f.Cluster.Members()[0].Disks) > 0
	case NeedTrace:
		_, err := exec.LookPath("strace")
		return err == nil && os.Getuid() == 0
	case NeedSpare:
		return len(f.Cluster.Spares()) > 0
	case NeedPrevious:
		return f.Previous != ""
	case NeedClock:
		return f.ClockFile != nil
	case NeedZones:
		return f.Cluster.HasZones()
	case NeedTLS:
		return f.Cluster.HasTLS()
	case NeedFloating:
		return len(f.Cluster.FloatingAddresses()) > 0
	}
	return false
}

// Run injects faults for a time, and until the last one is healed. If mixed-versions is among the nemeses, it upgrades the
// cluster halfway. Run fails if a nemesis does, or if the cluster does not recover.
func Run(ctx context.Context, f *Field, nemeses []Nemesis, two bool, length time.Duration) error {
	if err := f.Cluster.AddWitness(ctx); err != nil {
		return err
	}
	mixed := slices.IndexFunc(nemeses, func(n Nemesis) bool { return slices.Contains(n.Needs, NeedPrevious) })
	if mixed >= 0 {
		early := slices.Clone(nemeses)
		for i := range early {
			early[i].timed = false // So they get a partner and stay short, since long faults would crowd out the others.
		}
		if err := f.runMixed(ctx, nemeses[mixed], early, two, length/2); err != nil || ctx.Err() != nil {
			return err
		}
		nemeses = slices.Delete(slices.Clone(nemeses), mixed, mixed+1)
		length /= 2 // however long the upgrade took
	}
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	return f.rounds(ctx, nemeses, two)
}

// Once injects a fault of any of some nemeses after the usual pause, together with one of partners if one fits. It fails like Run.
func Once(ctx context.Context, f *Field, nemeses, partners []Nemesis) error {
	if !f.hold(ctx, calm/2, calm*3/2) {
		return nil
	}
	return f.round(ctx, nemeses[f.Rand.IntN(len(nemeses))], partners, true)
}

// rounds injects one fault after another, in random order, until ctx ends.
func (f *Field) rounds(ctx context.Context, nemeses []Nemesis, two bool) error {
	var order []Nemesis
	for f.hold(ctx, calm/2, calm*3/2) {
		if len(nemeses) == 0 {
			continue
		}
		if len(order) == 0 {
			order = f.shuffled(nemeses)
		}
		if err := f.round(ctx, order[0], nemeses, two); err != nil {
			return err
		}
		order = order[1:]
	}
	return nil
}

// shuffled returns nemeses in a random order, in which those that are timed take every second place from the first
// on. A run has time for only a few faults after its upgrade, and would rarely get to them otherwise.
func (f *Field) shuffled(nemeses []Nemesis) []Nemesis {
	all := slices.Clone(nemeses)
	f.Rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	favoured := func(n Nemesis) bool { return n.timed }
	order := slices.DeleteFunc(slices.Clone(all), favoured)
	for i, n := range slices.DeleteFunc(all, func(n Nemesis) bool { return !favoured(n) }) {
		order = slices.Insert(order, min(2*i, len(order)), n)
	}
	return order
}

// round injects a fault or, with two, two at a time, and waits until all nodes are ready again. Before and after a fault that
// destroys data it waits until all blobs have all their shards.
func (f *Field) round(ctx context.Context, first Nemesis, nemeses []Nemesis, two bool) error {
	second := f.partner(first, nemeses, two)
	destroys := first.Destroys || second != nil && second.Destroys
	if destroys {
		if err := f.Cluster.WaitHealthy(ctx); ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("before %s: %w", first.Name, err)
		}
	}
	if err := f.strike(ctx, first, second); err != nil {
		return err
	}
	if err := f.recovered(ctx, destroys); err != nil {
		return fmt.Errorf("after %s: %w", first.Name, err)
	}
	return nil
}

// recovered waits until all nodes are ready and, with whole, until the cluster is healthy, even after the end of ctx.
func (f *Field) recovered(ctx context.Context, whole bool) error {
	ctx = context.WithoutCancel(ctx)
	if err := f.Cluster.WaitReady(ctx, recoverTimeout); err != nil || !whole {
		return err
	}
	return f.Cluster.WaitHealthy(ctx)
}

// partner chooses a nemesis that may coincide with another one, or none.
func (f *Field) partner(first Nemesis, nemeses []Nemesis, two bool) *Nemesis {
	fit := first.Partners(nemeses)
	if !two || len(fit) == 0 {
		return nil
	}
	return &fit[f.Rand.IntN(len(fit))]
}

// Partners returns those of some nemeses that may accompany this one in its turn.
func (n Nemesis) Partners(nemeses []Nemesis) (fit []Nemesis) {
	if n.solitary || n.timed {
		return nil
	}
	gentle := func(n Nemesis) bool { return n.Group == Links || n.Group == Clocks }
	for _, other := range nemeses {
		if other.Group != n.Group && !other.solitary && (gentle(other) || gentle(n)) {
			fit = append(fit, other)
		}
	}
	return fit
}

// strike injects one or two faults.
func (f *Field) strike(ctx context.Context, first Nemesis, second *Nemesis) error {
	run := func(n Nemesis, alone bool, seed uint64) error {
		own := *f
		own.Alone, own.Rand = alone, rand.New(rand.NewPCG(seed, 1))
		if err := n.Strike(ctx, &own); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
		return nil
	}
	if second == nil {
		return run(first, true, f.Rand.Uint64())
	}
	other := make(chan error, 1)
	seeds := [2]uint64{f.Rand.Uint64(), f.Rand.Uint64()}
	go func() { other <- run(*second, false, seeds[1]) }()
	return errors.Join(run(first, false, seeds[0]), <-other)
}

// hold waits between low and high, and returns false if ctx has ended.
func (f *Field) hold(ctx context.Context, low, high time.Duration) bool {
	timer := time.NewTimer(f.between(low, high))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return ctx.Err() == nil
	}
}

// last lets a fault last between low and high, and at least low when ctx ends, so that it has an effect.
func (f *Field) last(ctx context.Context, low, high time.Duration) {
	f.lastUnless(ctx, nil, low, high)
}

// lastUnless is last, but returns false as soon as ended is closed.
func (f *Field) lastUnless(ctx context.Context, ended <-chan struct{}, low, high time.Duration) bool {
	least := time.NewTimer(low)
	defer least.Stop()
	select {
	case <-ended:
		return false
	case <-least.C:
	}
	rest := time.NewTimer(f.between(0, high-low))
	defer rest.Stop()
	select {
	case <-ended:
		return false
	case <-ctx.Done():
	case <-rest.C:
	}
	return true
}

func (f *Field) between(low, high time.Duration) time.Duration {
	return low + time.Duration(f.Rand.Int64N(int64(high-low)+1))
}

// one returns any member.
func (f *Field) one() *cluster.Node { return f.Cluster.Pick(f.Rand, 1)[0] }

// dataNodes returns some members that hold shards in a random order, at most count.
func (f *Field) dataNodes(count int) []*cluster.Node {
	nodes := slices.DeleteFunc(f.Cluster.Pick(f.Rand, len(f.Cluster.Members())), (*cluster.Node).IsWitness)
	return nodes[:min(count, len(nodes))]
}

// leaderOrDataNode is leaderOrOne, but never returns a witness.
func (f *Field) leaderOrDataNode(ctx context.Context) *cluster.Node {
	if n := f.leaderOrOne(ctx); !n.IsWitness() {
		return n
	}
	return f.dataNodes(1)[0]
}

// errNoLeader: no leader was known for leaderTimeout.
var errNoLeader = errors.New("there is no leader")

// leader returns the leader. It waits for one, and returns nil if there is none.
func (f *Field) leader(ctx context.Context) *cluster.Node {
	var leader *cluster.Node
	ctx = context.WithoutCancel(ctx)
	err := f.Cluster.Eventually(ctx, leaderTimeout, "there is a leader", func() error {
		if leader = f.Cluster.Leader(ctx); leader == nil {
			return errNoLeader
		}
		return nil
	})
	if err != nil {
		f.Log("%v", err)
	}
	return leader
}

// onLeader makes a fault one of the leader. Without a leader, which may be due to another fault, it does nothing.
func onLeader(strike func(ctx context.Context, f *Field, leader *cluster.Node) error) func(context.Context, *Field) error {
	return func(ctx context.Context, f *Field) error {
		leader := f.leader(ctx)
		if leader == nil {
			return nil
		}
		return strike(ctx, f, leader)
	}
}

// leaderOrOne returns the leader half of the time, if there is one, and any member otherwise.
func (f *Field) leaderOrOne(ctx context.Context) *cluster.Node {
	if f.Rand.IntN(2) == 0 {
		if leader := f.leader(ctx); leader != nil {
			return leader
		}
	}
	return f.one()
}

// follower returns any member that does not lead.
func (f *Field) follower(ctx context.Context) *cluster.Node {
	if leader := f.leader(ctx); leader != nil {
		others := f.others(leader)
		return others[f.Rand.IntN(len(others))]
	}
	return f.one()
}

// readableWithout waits until a ready node reports that some nodes are down and that all blobs are readable without them, so
// that their data may be lost.
func (f *Field) readableWithout(ctx context.Context, timeout time.Duration, nodes ...*cluster.Node) error {
	ctx = context.WithoutCancel(ctx)
	what := fmt.Sprintf("all blobs can be read without %v", cluster.NamesOf(nodes))
	return f.Cluster.Eventually(ctx, timeout, what, func() error {
		status, err := f.Cluster.View(ctx, nodes...)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if told := status.Find(n.Name); told != nil && !told.Away() {
				return fmt.Errorf("%s still counts as %s", n.Name, told.State)
			}
		}
		if status.Blobs.Lost > 0 {
			return fmt.Errorf("%d blobs would be lost", status.Blobs.Lost)
		}
		return nil
	})
}

// healing returns a context for healing, which continues after the end of the run.
func healing(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), healTimeout)
}
