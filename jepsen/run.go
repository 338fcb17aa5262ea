package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/mutant"
	"github.com/atollregistry/atoll/jepsen/nemesis"
	"github.com/atollregistry/atoll/jepsen/workload"
)

const (
	// diskBytes is the size of each of a node's disks.
	diskBytes = 1 << 30
	// aftermath is how long clients continue after the last fault.
	aftermath = 5 * time.Second
	// spares is the number of further nodes that can join.
	spares = 1
	// checkTimeout bounds the judging of one workload.
	checkTimeout = 25 * time.Minute
)

// settings have intervals short enough for a run to include garbage collection, and repair for a node that is down.
var settings = []string{"--down-after=15s", "--collect-grace=15s", "--collect-interval=2s", "--shutdown-timeout=5s"}

// run is one run.
type run struct {
	options *options
	dir     string
	program string
	// previous is the program that forms the cluster if the run upgrades it, or empty.
	previous  string
	topology  topology
	workloads []workload.Workload
	nemeses   []nemesis.Nemesis
	history   *history.Log
	began     time.Time
	verdict   *Verdict
	// lock keeps other runs out of the folder.
	lock *os.File

	mu  sync.Mutex // guards log
	log *os.File
}

// runName names a run, and its folder.
func runName(o *options) string {
	// A comma would separate data folders.
	name := strings.ReplaceAll(fmt.Sprintf("%s-%s-%d", o.workloads, o.nemesis, o.seed), ",", "+")
	if o.topology != bySeed && o.topology != flat {
		name = o.topology + "-" + name
	}
	if o.floating {
		name = "floating-" + name
	}
	if o.filled {
		name = "filled-" + name
	}
	if o.two {
		name = "two-" + name
	}
	if o.mutant != "" {
		name = "mutant-" + o.mutant + "-" + name
	}
	return name
}

// openRun locks and empties a run's folder, and begins its log.
func openRun(o *options, name, program string) (*run, error) {
	r := &run{options: o, dir: filepath.Join(o.out, name), program: program, began: time.Now()}
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return nil, err
	}
	var err error
	if r.lock, err = lockFile(r.dir + ".lock"); err != nil {
		return nil, err
	}
	if err := errors.Join(os.RemoveAll(r.dir), os.MkdirAll(r.dir, 0o755)); err != nil {
		return nil, err
	}
	r.log, err = os.Create(filepath.Join(r.dir, "run.log"))
	return r, err
}

// newRun prepares one run in a folder of its own.
func newRun(o *options, program, previous string) (*run, error) {
	r, err := openRun(o, runName(o), program)
	if err != nil {
		return nil, err
	}
	if r.topology, err = chooseTopology(o); err != nil {
		return nil, err
	}
	if r.workloads, err = workload.Find(o.workloads); err != nil {
		return nil, err
	}
	if r.nemeses, err = nemesis.Find(o.nemesis); err != nil {
		return nil, err
	}
	if o.filled {
		r.nemeses = slices.DeleteFunc(r.nemeses, func(n nemesis.Nemesis) bool { return n.Name == fullDisk })
	}
	if anyNeeds(r.nemeses, nemesis.NeedPrevious) {
		r.previous = previous
	}
	if r.history, err = history.Create(filepath.Join(r.dir, "history.jsonl")); err != nil {
		return nil, err
	}
	hash, err := hashFile(program)
	if err != nil {
		return nil, err
	}
	r.verdict = &Verdict{
		Program: hash, Workloads: o.workloads, Nemesis: o.nemesis, Two: o.two, Seed: o.seed, Time: o.time, Mutant: o.mutant, Began: r.began,
		Nodes: r.topology.founders(o), Topology: r.topology.name, Floating: o.floating, Filled: o.filled,
	}
	if r.previous != "" {
		r.verdict.Previous = filepath.Base(r.previous)
	}
	return r, nil
}

// unlock releases the run's folder.
func (r *run) unlock() error { return errors.Join(os.Remove(r.lock.Name()), r.lock.Close()) }

// say prints a line and adds it to the run's log.
func (r *run) say(format string, args ...any) {
	text := fmt.Sprintf("%7.2f  ", time.Since(r.began).Seconds()) + fmt.Sprintf(format, args...)
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Println(text)
	fmt.Fprintln(r.log, text)
}

// do performs the run and returns the verdict, or an error if there is none.
func (r *run) do(ctx context.Context) (*Verdict, error) {
	r.say("%s under %s, seed %d, topology %s, %s, in %s",
		r.options.workloads, r.options.nemesis, r.options.seed, r.topology.name, r.options.time, r.dir)
	place, err := newLab(r.options)
	if err != nil {
		return nil, errors.Join(err, r.unlock())
	}
	disks, err := newImages(r.options)
	if err != nil {
		return nil, errors.Join(err, place.close(), r.unlock())
	}
	c, err := cluster.Start(ctx, r.clusterConfig(place, disks.dir))
	formed := err == nil
	if formed {
		err = r.inCluster(ctx, place, c)
		r.judge(c, err == nil)
	}
	err = errors.Join(err, ctx.Err(), c.Close(), place.close(), r.history.Close())
	// Keep the data only after anomalies, and never that of mutants.
	keep := r.options.keep || r.options.mutant == "" && (err != nil || !r.verdict.Valid())
	if kept := disks.close(keep); kept != "" {
		r.say("kept the disks in %s: delete them after use", kept)
	}
	if err != nil && (!formed || !r.verdict.Broken() || ctx.Err() != nil) {
		r.say("no verdict: %v", err)
		return nil, errors.Join(err, r.log.Close(), r.unlock())
	}
	if err != nil { // invalid nevertheless
		r.say("not everything was judged: %v", err)
	}
	return r.verdict, errors.Join(r.report(), r.log.Close(), r.unlock())
}

func (r *run) clusterConfig(place *lab, images string) cluster.Config {
	config := cluster.Config{
		Program: cmp.Or(r.previous, r.program), Dir: r.dir, Images: images, DiskBytes: diskBytes,
		Nodes: r.verdict.Nodes, Zones: r.topology.zones, Witness: r.topology.witness, Spares: spares, Settings: settings, TLS: true,
		Host: place.host, Client: place.client, Log: r.say,
		Started: func(node, program string) { r.history.BeginPhase(node, filepath.Base(program)) },
	}
	if r.options.floating {
		config.Settings = append([]string{cluster.ListenEverywhere}, settings...)
	}
	if r.options.filled {
		config.DiskBytes = filledDiskBytes
	}
	if r.ownBuild() {
		config.Env = []string{mutant.ClockVariable + "=" + r.clockFile("{node}")}
	}
	return config
}

// ownBuild reports whether the program was built for the test, with an adjustable clock.
func (r *run) ownBuild() bool { return r.options.program == "" }

func (r *run) clockFile(node string) string { return filepath.Join(r.dir, node+".clock") }

// inCluster runs clients and nemesis, heals the cluster and checks everything. Findings go to the verdict; errors are those of
// the harness.
func (r *run) inCluster(ctx context.Context, place *lab, c *cluster.Cluster) error {
	var turns sync.RWMutex
	env := &workload.Env{
		Client: c.NewClient(), History: r.history, Seed: r.options.seed,
		Nodes: func() []workload.Node { return targets(c.DataNodes()) },
		Ready: func() []workload.Node { return targets(c.Ready()) },
		Log:   r.say, Dir: r.dir, Turn: turns.RLocker(),
		Operate: func(ctx context.Context, on workload.Node, args ...string) error {
			turns.RLock()
			defer turns.RUnlock()
			return operate(ctx, c, on.Name, args)
		},
	}
	field := &nemesis.Field{
		Cluster: c, Network: place.network, Rand: rand.New(rand.NewPCG(r.options.seed, 0)), History: r.history, Log: r.say,
		Current: r.program, Previous: r.previous, Clients: &turns, ClientHost: clientHost,
	}
	if r.ownBuild() {
		field.ClockFile = r.clockFile
	}
	if r.options.floating {
		helpers, stop := context.WithCancel(ctx)
		defer stop()
		if err := r.float(helpers, c, env); err != nil {
			return err
		}
	}
	if err := r.dropMissing(field); err != nil {
		return err
	}
	if err := r.fill(ctx, c); err != nil {
		return err
	}
	statements, err := r.watchStatus(ctx, c)
	if err != nil {
		return err
	}
	begin := r.history.Now()
	err = r.work(ctx, env, field)
	r.verdict.Measured = span{begin, r.history.Now()}
	recovered := r.verdict.Valid()
	if err == nil && ctx.Err() == nil && recovered {
		err = r.checkFullness(c, "after the faults")
		r.close(ctx, c, place)
	}
	r.judgeStatus(r.evidence(), statements())
	faults := []error{err}
	for _, w := range r.workloads {
		faults = append(faults, r.check(ctx, env, w, recovered && err == nil))
	}
	return errors.Join(faults...)
}

// operate runs a command on a member.
func operate(ctx context.Context, c *cluster.Cluster, name string, args []string) error {
	for _, n := range c.Members() {
		if n.Name == name {
			_, err := n.Command(ctx, args...)
			return err
		}
	}
	return fmt.Errorf("%s is no member any more", name)
}

// targets converts nodes for workloads.
func targets(nodes []*cluster.Node) []workload.Node {
	found := make([]workload.Node, len(nodes))
	for i, n := range nodes {
		found[i] = workload.Node{Name: n.Name, URL: n.URL()}
	}
	return found
}

// dropMissing removes impossible nemeses from a mix. It fails for one that was asked for by name.
func (r *run) dropMissing(field *nemesis.Field) error {
	possible := r.nemeses[:0]
	for _, n := range r.nemeses {
		missing := field.Missing(n)
		switch {
		case len(missing) == 0:
			possible = append(possible, n)
		case r.options.nemesis == "mix":
			r.say("without %s, which needs %v", n.Name, missing)
		default:
			return fmt.Errorf("nemesis %s needs %v", n.Name, missing)
		}
	}
	r.nemeses = possible
	return nil
}

// work runs clients and nemesis for the time of the run. Clients continue until the nemesis has healed its last fault, and for
// aftermath.
func (r *run) work(ctx context.Context, env *workload.Env, field *nemesis.Field) error {
	clients, stop := context.WithCancel(ctx)
	defer stop()
	faults := make([]error, len(r.workloads))
	var all sync.WaitGroup
	for i, w := range r.workloads {
		all.Go(func() { faults[i] = w.Run(clients, env) })
	}
	err := nemesis.Run(ctx, field, r.nemeses, r.options.two, r.options.time)
	if err == nil {
		err = r.addMissingFaults(ctx, field)
	}
	if err != nil && isVerdict(err) {
		r.find("nemesis", err)
		err = nil
	}
	if err == nil {
		wait(ctx, aftermath)
	}
	stop()
	all.Wait()
	return errors.Join(append(faults, err)...)
}

// wait waits for d, or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// isVerdict reports whether an error is a fault of the cluster, not of the harness.
func isVerdict(err error) bool {
	return errors.Is(err, cluster.ErrNotSo) || errors.Is(err, cluster.ErrDiverged) || errors.Is(err, cluster.ErrCommand) ||
		errors.Is(err, cluster.ErrLost)
}

// find adds an anomaly of the whole cluster to the verdict.
func (r *run) find(what string, err error) {
	kind := notRecovered
	switch {
	case errors.Is(err, cluster.ErrDiverged):
		kind = statesDiffer
	case errors.Is(err, cluster.ErrLost):
		kind = workload.Lost
	}
	r.say("%s: %v", kind, err)
	r.verdict.Anomalies = append(r.verdict.Anomalies, workload.Anomaly{Workload: what, Kind: kind, What: err.Error()})
}

// close runs the closing checks after all faults are healed.
func (r *run) close(ctx context.Context, c *cluster.Cluster, place *lab) {
	if place.network != nil {
		place.network.Heal()
	}
	began := time.Now()
	type step struct {
		what string
		do   func() error
	}
	// Records of runs have these names.
	steps := []step{
		{"all nodes are ready", func() error { return c.WaitReady(ctx, cluster.SettleTimeout) }},
		{"all is well", func() error { return c.WaitHealthy(ctx) }},
		{"no shard is damaged", func() error { return c.ScrubClean(ctx) }},
		{"all states are the same", func() error { return c.WaitSame(ctx) }},
	}
	if r.ownBuild() { // Other programs keep the shards of failed pushes for an hour.
		steps = append(steps, step{"no shard is there that no record names", func() error { return c.WaitSwept(ctx) }})
	}
	steps = append(steps, step{"everything can be read back without as many nodes as may be lost", func() error { return c.Verify(ctx) }})
	if c.HasZones() {
		steps = append(steps, step{"everything can be read back without a zone", func() error { return c.VerifyZones(ctx) }})
	}
	if r.previous != "" {
		steps = append(steps, step{"the upgrade is finished", func() error { return c.WaitUpgraded(ctx) }})
	}
	if r.options.floating {
		steps = append(steps, step{"each floating address has one holder", func() error { return c.WaitHeld(ctx, r.floatingAddresses()) }})
	}
	var took []string
	for _, step := range steps {
		before := time.Now()
		err := step.do()
		if ctx.Err() != nil {
			return // interrupted
		}
		if err != nil {
			r.find("closing checks: "+step.what, err)
			return
		}
		took = append(took, fmt.Sprintf("%s (%.1f s)", step.what, time.Since(before).Seconds()))
	}
	r.verdict.Settled = time.Since(began)
	r.say("after %.1f s %s", r.verdict.Settled.Seconds(), strings.Join(took, ", "))
}

// check lets a workload take its last looks, if look is set, and judge its history.
func (r *run) check(ctx context.Context, env *workload.Env, w workload.Workload, look bool) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var lookErr error
	if look {
		lookErr = w.Look(ctx, env)
	}
	anomalies, err := w.Judge(ctx, env)
	r.verdict.Anomalies = append(r.verdict.Anomalies, anomalies...)
	if err := errors.Join(lookErr, err); err != nil {
		return fmt.Errorf("check of %s: %w", w.Name(), err)
	}
	return nil
}
