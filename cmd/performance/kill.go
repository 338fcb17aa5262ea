package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// killing is a trial in which each turn kills a node under load, the leader or another, and starts it again afterwards.
// withLeader bounds the pauses of what needs a leader, in seconds, and byDigest those of pulls.
func killing(ofLeader bool, withLeader, byDigest bounds) trial {
	kinds := []bench.Kind{bench.TagReads, bench.TagWrites, bench.BlobPushes, bench.ManifestPulls, bench.BlobPulls}
	return func(ctx context.Context, l *lab, c *cluster) (findings []finding, err error) {
		mix, err := bench.NewMix(ctx, c.registry())
		if err != nil {
			return nil, err
		}
		defer mix.Close()
		pauses, floors := map[bench.Kind][]float64{}, make([]float64, l.options.turns)
		for turn := range l.options.turns {
			victim, err := c.choose(ctx, ofLeader)
			if err != nil {
				return nil, err
			}
			calm, err := mix.During(ctx, kinds, func(ctx context.Context) error { return sleep(ctx, l.options.duration) })
			if err != nil {
				return nil, err
			}
			longest, err := mix.During(ctx, kinds, func(ctx context.Context) error {
				// At any moment between two heartbeats.
				return errors.Join(sleep(ctx, l.options.warmUp()+rand.N(time.Second)), victim.process.kill(), sleep(ctx, l.options.duration))
			})
			if err != nil {
				return nil, err
			}
			fmt.Fprintf(l.progress, "kill %d of %d: the longest operation took %.2f s\n", turn+1, l.options.turns, slices.Max(slices.Collect(maps.Values(longest))).Seconds())
			for _, kind := range kinds {
				pauses[kind], floors[turn] = append(pauses[kind], longest[kind].Seconds()), max(floors[turn], calm[kind].Seconds())
			}
			if err := c.start(ctx); err != nil {
				return nil, err
			}
		}
		for _, kind := range kinds {
			wanted := withLeader
			if kind == bench.ManifestPulls || kind == bench.BlobPulls {
				wanted = byDigest
			}
			findings = append(findings, wanted.judge("longest of "+string(kind), "s", pauses[kind]))
		}
		return append(findings, bounds{}.judge("longest of all without a kill", "s", floors)), nil
	}
}
