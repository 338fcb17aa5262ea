package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

const (
	smallCrowd, largeCrowd = 30, 300
	// Beside a crowd, each node has a client that pushes and one that reads tags, at these intervals.
	pushInterval, tagInterval = 5 * time.Second, 250 * time.Millisecond
	// headStart lets a crowd fill the links before anything else happens.
	headStart = 2 * time.Second
	// redirectsOff is a flag of the nodes.
	redirectsOff = "--registry-redirect=off"
)

// remoteShare is how much of a layer a node must get from others, by the number of nodes. It has one shard itself, and
// needs two of three, or three of five.
var remoteShare = map[int]float64{3: 1.0 / 2, 5: 2.0 / 3}

// crowdLoad is clients that begin to pull at the same moment, and go on until all pulls have ended.
type crowdLoad struct {
	clients, pulls int
	// different gives each pull a layer of its own. Otherwise all pull one new layer.
	different bool
	// leastShare is the wanted share of the links, and leastRatio that of the reference's throughput; 0 for any.
	leastShare, leastRatio float64
}

func crowdLoads() []crowdLoad {
	return []crowdLoad{
		{clients: smallCrowd, pulls: smallCrowd},
		{clients: largeCrowd, pulls: largeCrowd, leastRatio: 0.95},
		{clients: smallCrowd, pulls: largeCrowd, different: true},
		{clients: largeCrowd, pulls: largeCrowd, different: true, leastRatio: 0.95},
	}
}

func (load crowdLoad) name() string {
	if load.different {
		return fmt.Sprint("different-", load.clients)
	}
	return fmt.Sprint("image-", load.clients)
}

func crowdCases() (cases []strainCase) {
	for _, load := range crowdLoads() {
		one := strainCase{name: load.name(), withPeer: true, measure: func(s *strain, ctx context.Context) error {
			_, err := s.underCrowd(ctx, load, s.pushAndReadTags)
			return err
		}}
		if load.clients == largeCrowd {
			one.reference = cases[len(cases)-1].name
		}
		cases = append(cases, one)
	}
	return cases
}

func spreadCases() (cases []strainCase) {
	for _, clients := range []int{24, 50, largeCrowd} {
		measure := func(s *strain, ctx context.Context) error {
			_, err := s.underCrowd(ctx, crowdLoad{clients: clients, pulls: clients, leastShare: 0.9, leastRatio: 1}, nil)
			return err
		}
		direct := strainCase{name: fmt.Sprint("direct-", clients), flags: []string{redirectsOff}, withPeer: true, measure: measure}
		cases = append(cases, direct, strainCase{name: fmt.Sprint("redirects-", clients), reference: direct.name, measure: measure})
	}
	return cases
}

// layerBytes is the size at which a load fills the links for --duration. Nodes redirect only from 1 MiB on.
func (s *strain) layerBytes(load crowdLoad) int64 {
	size := s.capacity() * s.options.duration.Seconds() / float64(load.pulls)
	if s.ours == nil {
		return int64(size)
	}
	if load.different {
		size /= 1 + remoteShare[s.options.nodes]
	}
	return max(int64(size), mib)
}

// underCrowd stores a load's layers, has them pulled, and returns the bytes of the pulls that succeeded. Meanwhile it calls
// beside, unless that is nil, with a channel that is closed when the last pull has ended.
func (s *strain) underCrowd(ctx context.Context, load crowdLoad, beside func(context.Context, <-chan struct{}) error) (pulled float64, err error) {
	count := 1
	if load.different {
		count = load.pulls
	}
	size := s.layerBytes(load)
	layers, err := s.crowd.Store(ctx, count, size)
	if err != nil {
		return 0, err
	}
	before, err := s.links.sentBytes(ctx)
	if err := errors.Join(err, s.shape(ctx), s.links.filter(ctx, "counter")); err != nil {
		return 0, err
	}
	var pulls bench.Outcome
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		pulls = s.crowd.Burst(ctx, s.crowd.Pull(layers), load.clients, load.pulls)
	}()
	if beside != nil && sleep(ctx, headStart) == nil {
		err = beside(ctx, ended)
	}
	<-ended
	sent, countErr := s.links.sentBytes(ctx)
	if err := errors.Join(err, countErr); err != nil {
		return 0, err
	}
	s.tellOutcome(fmt.Sprintf("pulls of %.2f MB", float64(size)/1e6), pulls)
	pulled = float64(pulls.Done) * float64(size)
	rate := pulled / pulls.Seconds
	for i := range sent {
		sent[i] = (sent[i] - before[i]) / 1e6
	}
	share := judgeRatio("share of the links", rate/s.capacity(), load.leastShare)
	share.Measured += fmt.Sprintf(": %.1f MB/s for %.1f s; the links sent %.0f MB", rate/1e6, pulls.Seconds, sent)
	s.tell(share)
	if reference, known := s.compare("throughput", rate); known {
		s.tell(judgeRatio("throughput over "+s.reference, rate/reference, load.leastRatio))
	}
	return pulled, s.tellElections()
}

func (s *strain) pushAndReadTags(ctx context.Context, stop <-chan struct{}) error {
	routines := []routine{{"pushes", s.crowd.Push(), pushInterval}, {"tag reads", s.crowd.ReadTag(), tagInterval}}
	for i, outcome := range s.repeat(ctx, routines, len(s.registry.URLs), stop) {
		s.tellOutcome(routines[i].what, outcome)
	}
	return ctx.Err()
}

// routine is what a client does at intervals.
type routine struct {
	what      string
	operation bench.Operation
	interval  time.Duration
}

// repeat has some clients for each routine, until stop is closed.
func (s *strain) repeat(ctx context.Context, routines []routine, clients int, stop <-chan struct{}) []bench.Outcome {
	outcomes := make([]bench.Outcome, len(routines))
	var group sync.WaitGroup
	for i, r := range routines {
		group.Go(func() { outcomes[i] = s.crowd.Repeat(ctx, r.operation, clients, r.interval, stop) })
	}
	group.Wait()
	return outcomes
}
