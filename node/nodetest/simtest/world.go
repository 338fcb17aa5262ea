// Package simtest runs whole sites of real nodes in virtual time, draws what people do and what breaks, and judges the sites by what
// their clients were told. .ci/simulate runs it, and DESIGN.md explains it.
package simtest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// invariant numbers what must hold, as DESIGN.md does.
type invariant int

const (
	simulationWorks invariant = iota
	acknowledgedIsServed
	withdrawnIsRefused
	removedStaysGone
	okMeansServed
	nodesAgree
	copiesAreEqual
	namesKeepTheirOwners
)

var invariantTexts = map[invariant]string{
	simulationWorks:      "the simulation itself works",
	acknowledgedIsServed: "what was acknowledged is served",
	withdrawnIsRefused:   "nothing is served or changed without the right, bans hold, and immutable tags stay",
	removedStaysGone:     "nothing that was deleted for good or revoked returns",
	okMeansServed:        "the status keeps its promises, planned stops fail no request, and the status comes to ok",
	nodesAgree:           "nodes agree, none halts, and no shard stays orphaned",
	copiesAreEqual:       "copies have the primary's dump, and refusals and dry runs change nothing",
	namesKeepTheirOwners: "a name never changes hands by itself",
}

// These checks apply only when a seed happens to allow them, so they are counted.
const (
	checkOfRefusal = "the dump after a refusal"
	checkOfRestore = "the dump after a restore"
	checkOfWayBack = "what the way back has to bring"
	checkOfPromise = "a stop that the site has allowed"
	checkOfNight   = "ok without any remedy"
	checkOfWants   = "what clients still want"
)

var rareChecks = []string{checkOfRefusal, checkOfRestore, checkOfWayBack, checkOfPromise, checkOfNight, checkOfWants}

// report is the result of one seed.
type report struct {
	// Violation is empty if all invariants have held.
	Violation string
	Invariant invariant
	// Steps are the numbers of the steps that have begun.
	Steps []int
	// Taken counts the steps that have done something by their kind, and the rare checks.
	Taken map[string]int
	// Routes counts the calls that have succeeded, by the route's id.
	Routes             map[string]int
	Simulated          time.Duration
	Operations, Faults int
}

// world is all that one seed runs. Its goroutines take turns: each holds mu, except while it waits.
type world struct {
	mu sync.Mutex
	setup
	ledger
	report report
	// finish hands the report over. It never returns.
	finish func(report)
	// trace gets a line for each thing that happens, and log what nodes and edges log.
	trace, log io.Writer
	began      time.Time
	// options are added to those of each node.
	options []node.Option

	network     *nettest.Network
	hosts       []*host
	cuts        map[[2]*host]int
	slowed      bool
	certificate identity.RegistryCertificate
	ca          string
	client      *http.Client
	clients     *host

	primary *site
	// standby is the other site of a pair, also while it is fenced. hub is another registry. Both may be nil.
	standby, hub *site
	pair         pair
	habit        habit
	backup       *madeBackup
	edges        []*edgeHost
	// defaultAdded is nil until a step tries to add the default upstream.
	defaultAdded *deed
	// moving is set while a step makes a site, or changes the roles of sites.
	moving, backingUp, freezing, hubIsAskedFor bool
	// thaws counts the attempts to end a freeze.
	thaws    int
	restores int
	// remediesRun counts those that anybody has tried.
	remediesRun int
	// sealKeys has the lines of all sites, for a restore.
	sealKeys string

	people
	content

	// tasks counts the steps and faults that have not ended, and faults only those. closing ends them.
	tasks   int
	faults  int
	closing bool
	// unrest counts the changes and faults that are under way, and stirs how often one has begun or ended.
	unrest, stirs int
	lastFault     time.Time
	resting       bool
	// killing counts the machines whose volumes have been copied, and not replaced yet.
	killing int
	serial  int
}

// unlocked lets the other goroutines run while f waits for the network or for time.
func (w *world) unlocked(f func()) {
	w.mu.Unlock()
	defer w.mu.Lock()
	f()
}

func (w *world) sleep(d time.Duration) { w.unlocked(func() { time.Sleep(d) }) }

// await reports whether a condition has come to hold within a time. It looks less often as time passes.
func (w *world) await(limit time.Duration, holds func() bool) bool {
	began := time.Now()
	for !holds() {
		waited := time.Since(began)
		if waited >= limit {
			return false
		}
		w.sleep(min(50*time.Millisecond+waited/4, 3*time.Second))
	}
	return true
}

// persist repeats an attempt until it succeeds, and returns its last error if that takes longer than the limit.
func (w *world) persist(limit time.Duration, attempt func() error) (err error) {
	w.await(limit, func() bool {
		err = attempt()
		return err == nil
	})
	return err
}

// background runs f in turns with the others.
func (w *world) background(f func()) {
	go func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		f()
	}()
}

// spawn is background for work that the closing checks wait for.
func (w *world) spawn(f func()) {
	w.tasks++
	w.background(func() {
		f()
		w.tasks--
	})
}

// rest returns when all nodes wait for the network or for time. No file changes until the caller waits too.
func (w *world) rest() {
	for w.resting { // Only one goroutine may be in synctest.Wait.
		w.sleep(time.Microsecond)
	}
	w.resting = true
	w.unlocked(synctest.Wait)
	w.resting = false
}

// stir notes that a change or a fault is under way, until end is called.
func (w *world) stir() (end func()) {
	w.unrest++
	w.stirs++
	return func() {
		w.unrest--
		w.stirs++
	}
}

// stuckTime is how long after the last fault a request may still take effect.
const stuckTime = 30 * time.Second

func (w *world) hasNoFault() bool { return w.faults == 0 && time.Since(w.lastFault) > stuckTime }

// isCalm reports whether no change is under way, and none can be stuck in a link.
func (w *world) isCalm() bool { return w.unrest == 0 && w.hasNoFault() }

// name returns a name that nothing has had before.
func (w *world) name(prefix string) string {
	w.serial++
	return fmt.Sprint(prefix, w.serial)
}

func (w *world) say(format string, args ...any) {
	fmt.Fprintf(w.trace, "%s %7.2fs  %.700s\n", time.Now().Format(time.TimeOnly), time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
}

// violate ends the run.
func (w *world) violate(broken invariant, format string, args ...any) {
	w.report.Invariant = broken
	w.report.Violation = fmt.Sprintf(format, args...)
	w.say("violation: %s", w.report.Violation)
	w.end()
}

// end hands the report over, and never returns.
func (w *world) end() {
	w.report.Simulated = time.Since(w.began)
	w.finish(w.report)
}

// must ends the run if the machine that it runs on fails it.
func (w *world) must(err error) {
	if err != nil {
		w.violate(simulationWorks, "%v", err)
	}
}

// sites returns those that exist.
func (w *world) sites() (all []*site) {
	for _, s := range []*site{w.primary, w.standby, w.hub} {
		if s != nil {
			all = append(all, s)
		}
	}
	return all
}

// dice draws the details of a step or of the setup.
type dice struct{ *rand.Rand }

func newDice(seed, stream uint64) dice { return dice{rand.New(rand.NewPCG(seed, stream))} }

func (d dice) chance(percent int) bool { return d.IntN(100) < percent }

func (d dice) between(low, high time.Duration) time.Duration {
	return low + time.Duration(d.Int64N(int64(high-low)))
}

// oneOf returns the zero value if there is no choice.
func (d dice) oneOf[T any](choices ...T) (chosen T) {
	if len(choices) > 0 {
		chosen = choices[d.IntN(len(choices))]
	}
	return chosen
}

// those returns the items for which a condition holds.
func those[T any](items []T, holds func(T) bool) (kept []T) {
	for _, item := range items {
		if holds(item) {
			kept = append(kept, item)
		}
	}
	return kept
}
