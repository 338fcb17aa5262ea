package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

const (
	// repairLayerBytes is the size of the layers that are repaired and pulled.
	repairLayerBytes = 2 * mib
	// repairWarmUp is the time from the kill to the measurement. It is extended in steps until repair has begun.
	repairWarmUp, warmUpStep = shortestDownAfter + 5*time.Second, 2 * time.Second
	// idleCase is the case without clients.
	idleCase = "idle"
)

// pullLoad is clients that pull cold layers from the living nodes.
type pullLoad struct {
	name string
	// clients is their number at each node, and share how much of the node's link they ask for.
	clients int
	share   float64
	// repairs says that the dead node's shards are rebuilt meanwhile.
	repairs bool
}

// repairCases measure each load twice with a dead node: while it is only waited for, and while its shards are rebuilt.
func repairCases() []strainCase {
	repairs := []string{"--down-after=" + shortestDownAfter.String()}
	cases := []strainCase{{name: idleCase, flags: repairs, measure: pullLoad{repairs: true}.besideDeadNode}}
	for _, load := range []pullLoad{{name: "light", clients: 1, share: 0.25}, {name: "full", clients: clientsPerLink, share: 1}} {
		alone := strainCase{name: load.name + "-alone", measure: load.besideDeadNode}
		load.repairs = true
		cases = append(cases, alone, strainCase{name: load.name + "-repair", flags: repairs, reference: alone.name, measure: load.besideDeadNode})
	}
	return cases
}

// besideDeadNode kills a follower, and measures pulls and repair for --duration. There are too many layers for either to get through them.
func (load pullLoad) besideDeadNode(s *strain, ctx context.Context) error {
	layers, err := s.crowd.Store(ctx, int(s.capacity()*(repairWarmUp+s.options.duration).Seconds()/repairLayerBytes), repairLayerBytes)
	if err != nil {
		return err
	}
	victim, err := s.ours.choose(ctx, false)
	if err != nil {
		return err
	}
	if err := errors.Join(s.shape(ctx), s.links.filter(ctx, "counter"), s.kill(victim)); err != nil {
		return err
	}
	pull := s.crowd.Pull(layers)
	before, err := load.warmUp(ctx, s, pull)
	if err != nil {
		return err
	}
	pulls := load.pullFor(ctx, s, pull, s.options.duration)
	after, err := s.sampleRepair(ctx)
	if err != nil {
		return err
	}
	seconds := after.at.Sub(before.at).Seconds()
	if load.clients == 0 {
		s.tell(judgeRatio("share of the links", (after.exchanged-before.exchanged)/seconds/s.capacity(), 0.7))
	} else {
		s.tellPulls(pulls)
	}
	if load.repairs {
		s.tellRepair(before, after)
	}
	return s.tellElections()
}

// warmUp has the clients pull until the measurement can begin, and returns its first sample.
func (load pullLoad) warmUp(ctx context.Context, s *strain, pull bench.Operation) (repairSample, error) {
	killed := time.Now()
	for length := repairWarmUp; time.Since(killed) < readyTimeout; length = warmUpStep {
		load.pullFor(ctx, s, pull, length)
		if sample, err := s.sampleRepair(ctx); err != nil || sample.left > 0 || !load.repairs {
			return sample, err
		}
	}
	return repairSample{}, fmt.Errorf("the killed node is not down after %s: keep the nodes' logs with --logs", readyTimeout)
}

// pullFor has the clients pull for a time.
func (load pullLoad) pullFor(ctx context.Context, s *strain, pull bench.Operation, length time.Duration) bench.Outcome {
	lasts, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	if load.clients == 0 {
		<-lasts.Done()
		return bench.Outcome{}
	}
	clients := load.clients * len(s.ours.living())
	interval := time.Duration(float64(clients*repairLayerBytes) / (load.share * s.capacity()) * float64(time.Second))
	return s.crowd.Repeat(ctx, pull, clients, interval, lasts.Done())
}

func (s *strain) tellPulls(pulls bench.Outcome) {
	s.tellOutcome("pulls", pulls)
	share := float64(pulls.Done) * repairLayerBytes / pulls.Seconds / s.capacity()
	s.tell(finding{What: "pulls' share of the links", Measured: fmt.Sprintf("%.2f; 99th percentile %.3f s", share, pulls.Latency.P99)})
	if usual, known := s.compare("p99", pulls.Latency.P99); known {
		s.tell(bounded("99th percentile over "+s.reference, pulls.Latency.P99/usual, 2))
	}
}

// tellRepair fails the case unless repair has run from the one sample to the other.
func (s *strain) tellRepair(before, after repairSample) {
	const what = "repair"
	rate := (before.left - after.left) / after.at.Sub(before.at).Seconds()
	text := fmt.Sprintf("%.0f of %.0f shards are rebuilt, %.2f a second", before.left-after.left, before.left, rate)
	if idle := s.figures[figureKey{s.server, idleCase, what}]; idle > 0 {
		text += fmt.Sprintf(", %.2f times as many as when idle", rate/idle)
	}
	s.compare(what, rate)
	s.tell(finding{What: what, Measured: text, Wanted: "runs throughout", Met: rate > 0 && after.left > 0, Binding: true})
}

// repairSample is how far repair has come.
type repairSample struct {
	at time.Time
	// left counts the shards of the dead node, and exchanged the bytes that the others have got from each other.
	left, exchanged float64
}

func (s *strain) sampleRepair(ctx context.Context) (sample repairSample, err error) {
	if sample.left, err = s.downShards(ctx); err != nil {
		return sample, err
	}
	sample.exchanged, err = s.links.countedBytes(ctx)
	sample.at = time.Now()
	return sample, err
}
