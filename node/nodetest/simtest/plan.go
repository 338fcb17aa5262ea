package simtest

import (
	"fmt"
	"slices"
	"time"
)

const (
	minSteps = 80
	maxSteps = 160
	// longestSeed is far more virtual time than any seed needs.
	longestSeed = 90 * time.Minute
)

// kind is something that people do, or that goes wrong.
type kind struct {
	name string
	// weight is how often it is drawn, against the others of its theme.
	weight int
	// take does nothing if the world is not ready for it. Otherwise it tells what it does.
	take func(*step)
	// routes are the ids of the API's routes that it calls to change something.
	routes []string
	// alone says that the next step always waits for its end.
	alone bool
}

// theme has kinds that belong together. A seed draws only some themes, so that these meet often.
type theme struct {
	// percent is the share of the seeds that draw it, and weight how much of their steps it gets.
	percent, weight int
	kinds           []kind
	isFault         bool
}

var themes = []theme{
	{percent: 100, weight: 12, kinds: transferKinds},
	{percent: 100, weight: 3, kinds: remedyKinds},
	{percent: 70, weight: 6, kinds: deletionKinds},
	{percent: 35, weight: 4, kinds: pipelineKinds},
	{percent: 40, weight: 2, kinds: wantingKinds},
	{percent: 35, weight: 2, kinds: largeKinds},
	{percent: 60, weight: 6, kinds: accessKinds},
	{percent: 35, weight: 3, kinds: backupKinds},
	{percent: 35, weight: 6, kinds: standbyKinds},
	{percent: 35, weight: 3, kinds: slices.Concat(memberKinds, sealKinds)},
	{percent: 40, weight: 1, kinds: stopKinds},
	{percent: 35, weight: 5, kinds: upkeepKinds},
	{percent: 20, weight: 6, kinds: settingKinds},
	{percent: 20, weight: 8, kinds: neighbourKinds},
	{percent: 15, weight: 4, kinds: slices.Concat(upstreamKinds, habitKinds)},
	{percent: 20, weight: 6, kinds: edgeKinds},
	{percent: 25, weight: 3, kinds: returnKinds},
	{percent: 70, weight: 3, kinds: outageKinds, isFault: true},
	{percent: 55, weight: 3, kinds: linkKinds, isFault: true},
	{percent: 50, weight: 3, kinds: diskKinds, isFault: true},
	{percent: 40, weight: 2, kinds: stallKinds, isFault: true},
	{percent: 35, weight: 3, kinds: snapshotKinds, isFault: true},
	{percent: 40, weight: 3, kinds: copyKinds},
}

func allKinds() (all []kind) {
	for _, t := range themes {
		all = append(all, t.kinds...)
	}
	return all
}

// planned is a step before it is taken. Its details are drawn then, from dice of its own, so other steps can be left out.
type planned struct {
	number  int
	kind    kind
	isFault bool
	// pause comes before it. beside says that the next step does not wait for its end.
	pause  time.Duration
	beside bool
}

// drawPlan returns the setup and the steps of a seed.
func drawPlan(seed uint64) (setup, []planned) {
	d := newDice(seed, 0)
	drawn := drawSetup(d)
	drawn.sealed = seed%3 == 0
	drawn.unattended = seed%2 == 0
	var urn []theme
	for _, t := range themes {
		if d.chance(t.percent) {
			urn = append(urn, slices.Repeat([]theme{t}, t.weight*d.oneOf(1, 1, 2))...)
		}
	}
	plan := make([]planned, minSteps+d.IntN(maxSteps-minSteps))
	for i := range plan {
		t := d.oneOf(urn...)
		var kinds []kind
		for _, k := range t.kinds {
			kinds = append(kinds, slices.Repeat([]kind{k}, k.weight)...)
		}
		longest := d.oneOf(20*time.Millisecond, 20*time.Millisecond, time.Second, time.Second, 4*time.Second, 4*time.Second, 25*time.Second)
		plan[i] = planned{number: i + 1, kind: d.oneOf(kinds...), isFault: t.isFault, pause: d.between(0, longest), beside: d.chance(40)}
	}
	return drawn, plan
}

// step is one that is being taken.
type step struct {
	*world
	dice
	planned
	taken bool
}

// tell notes what the step does.
func (s *step) tell(format string, args ...any) {
	s.say("#%d %s: %s", s.number, s.kind.name, fmt.Sprintf(format, args...))
	if s.taken || s.number == 0 {
		return
	}
	s.taken = true
	s.report.Taken[s.kind.name]++
	if s.isFault {
		s.report.Faults++
	} else {
		s.report.Operations++
	}
}

// name returns one that stays the same when other steps are left out.
func (s *step) name(prefix string) string {
	if s.number == 0 {
		return s.world.name(prefix + "0")
	}
	return fmt.Sprint(prefix, s.number)
}

// aside returns a step with the same dice for a part of this one, which does not count as taking it.
func (s *step) aside(name string) *step {
	part := *s
	part.kind, part.taken = kind{name: name}, true
	return &part
}

// unplanned returns a step for the setup, the watch or the closing checks.
func (w *world) unplanned(name string) *step {
	w.serial++
	return &step{world: w, dice: newDice(0, uint64(w.serial)), kind: kind{name: name}}
}

// run takes the steps of a seed, or only those with some numbers. The pauses of the others stay.
func (w *world) run(seed uint64, only []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var plan []planned
	w.setup, plan = drawPlan(seed)
	w.began = time.Now()
	w.report.Taken = map[string]int{}
	w.report.Routes = map[string]int{}
	w.content = content{images: map[string]*image{}, layerOfSize: map[uint64]string{}, releases: map[string]*image{}, wants: map[key]want{}}
	w.say("%s", w.setup)
	w.background(func() {
		w.sleep(longestSeed)
		w.violate(okMeansServed, "the steps do not end within %s", longestSeed)
	})
	w.openNetwork()
	w.primary = w.form(newDice(seed, maxSteps+1), &site{}, w.nodes)
	w.unplanned("setup").settleIn()
	w.watch(w.primary)
	for _, next := range plan {
		w.sleep(next.pause)
		s := &step{world: w, dice: newDice(seed, uint64(next.number)), planned: next}
		if only != nil && !slices.Contains(only, next.number) {
			continue
		}
		w.report.Steps = append(w.report.Steps, next.number)
		if next.beside && !next.kind.alone {
			w.spawn(func() { s.kind.take(s) })
		} else {
			s.kind.take(s)
		}
	}
	w.unplanned("closing").close()
	w.end()
}

// node returns a machine of a site to send a request to, as a balancer would: one that runs, if any does.
func (s *step) node(at *site) *machine {
	if running := at.running(); len(running) > 0 {
		return s.dice.oneOf(running...)
	}
	return s.dice.oneOf(slices.Concat(at.machines, at.former)...)
}

// operator returns an operator at a site, on a node or logged in from elsewhere.
func (s *step) operator(at *site) caller {
	if at.open || s.chance(50) {
		return bySocket(s.node(at))
	}
	return caller{s.node(at), s.admin}
}

// change sends a request to a site, and enters its outcome for some writes.
func (s *step) change(at *site, request func() error, writes ...*write) error {
	err := request()
	s.settle(outcomeOf(err), writes...)
	for _, w := range writes {
		w.doubted = w.doubted || at != s.primary
	}
	return err
}
