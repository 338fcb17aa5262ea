package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/atollregistry/atoll/cmd/bench"
)

// layerPercents are the shares of an image's layers.
var layerPercents = []int64{50, 20, 15, 10, 4, 1}

// rollingOut is the roll-out of docs/contributing/scale.md as a trial. least is the share of the nodes' links that clients must get.
func rollingOut(least float64) trial {
	return func(ctx context.Context, l *lab, c *cluster) ([]finding, error) {
		o := l.options
		var layers []int64
		for _, percent := range layerPercents {
			layers = append(layers, int64(o.imageMB)*1e6*percent/100)
		}
		if _, err := c.newElections(); err != nil {
			return nil, err
		}
		turn, err := bench.RollOut(ctx, c.registry(), o.clients, layers)
		switch {
		case err != nil:
			return nil, err
		case turn.ServersError != "":
			return nil, errors.New(turn.ServersError)
		}
		elections, err := c.newElections()
		rate := float64(turn.Bytes) / 1e6 / turn.Seconds
		share := rate * 8 / float64(o.nodes*o.linkMbit)
		return []finding{
			{
				What:     fmt.Sprintf("%d clients, %d MB, %d links of %d Mbit/s", o.clients, o.imageMB, o.nodes, o.linkMbit),
				Measured: fmt.Sprintf("%.2f of the links: %.0f MB/s for %.1f s", share, rate, turn.Seconds),
				Wanted:   fmt.Sprintf("at least %g", least), Met: share >= least,
			},
			{What: "clients that failed", Measured: fmt.Sprint(turn.Failed, firstFault(turn)), Wanted: "none", Met: turn.Failed == 0},
			{What: "elections", Measured: fmt.Sprint(elections), Wanted: "none", Met: elections == 0},
			{What: "busy cores", Measured: fmt.Sprintf("nodes %.2f, clients %.2f", turn.Servers.CPUSeconds/turn.Seconds, turn.Client.CPUSeconds/turn.Seconds)},
		}, err
	}
}
