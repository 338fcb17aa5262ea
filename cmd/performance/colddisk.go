package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

const crowdPulls, crowdLayerBytes = 48, 16 * mib

// coldCrowd is a trial in which different layers are pulled from modelled disks: one at a time, and all at once.
func coldCrowd(ctx context.Context, l *lab, c *cluster) ([]finding, error) {
	alone, err := pullFromDisks(ctx, l, c, "one pull at a time", bench.Config{Clients: 1, Blobs: crowdPulls / 8})
	if err != nil {
		return nil, err
	}
	together, err := pullFromDisks(ctx, l, c, "all at once", bench.Config{Clients: crowdPulls, Blobs: crowdPulls})
	return append(alone, together...), err
}

func pullFromDisks(ctx context.Context, l *lab, c *cluster, how string, load bench.Config) ([]finding, error) {
	setTimed := func(timed bool) (busy time.Duration) {
		for _, disk := range c.disks {
			busy += disk.setTimed(timed)
		}
		return busy
	}
	registry := c.registry()
	registry.BeforeTurn = func(ctx context.Context) error {
		defer setTimed(true)
		return errors.Join(cool.do(ctx, c), awaitRestOf(ctx, c.processes()))
	}
	load.Workload, load.Size, load.Cold = "pull", crowdLayerBytes, true
	config := (&row{load: load}).config(l.options)
	config.Registries, config.Duration = []bench.Registry{registry}, maxDuration
	var times, speeds []float64
	var turnsErr error
	config.Progress = func(_ string, _ int, turn bench.Turn) {
		if turn.Failed > 0 {
			turnsErr = fmt.Errorf("%d pulls have failed%s", turn.Failed, firstFault(turn))
		}
		times = append(times, 1e3*setTimed(false).Seconds()/float64(turn.Operations))
		speeds = append(speeds, float64(turn.Bytes)/1e6/turn.Seconds)
	}
	_, err := bench.Run(ctx, config)
	if err := errors.Join(err, turnsErr); err != nil {
		return nil, err
	}
	return []finding{bounds{median: 220}.judge("disk time for a layer, "+how, "ms", times), bounds{}.judge("speed, "+how, "MB/s", speeds)}, nil
}
