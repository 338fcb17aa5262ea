package main

import (
	"context"
	"time"
)

// idling is a trial of what nodes take without clients, in percent of a core.
func idling(wanted bounds) trial {
	return func(ctx context.Context, l *lab, c *cluster) ([]finding, error) {
		leader, err := c.choose(ctx, true)
		if err != nil {
			return nil, err
		}
		ofLeader, ofOthers := make([]float64, l.options.turns), make([]float64, l.options.turns)
		for turn := range l.options.turns {
			shares, err := coreShares(ctx, c.processes(), l.options.duration)
			if err != nil {
				return nil, err
			}
			for i, n := range c.nodes {
				if n == leader {
					ofLeader[turn] = shares[i]
				} else {
					ofOthers[turn] = max(ofOthers[turn], shares[i])
				}
			}
		}
		return []finding{wanted.judge("the leader", "%", ofLeader), wanted.judge("the busiest other node", "%", ofOthers)}, nil
	}
}

// coreShares watches processes for a time, and returns how many percent of a core each has taken.
func coreShares(ctx context.Context, processes []*process, d time.Duration) (shares []float64, err error) {
	began, before := time.Now(), make([]time.Duration, len(processes))
	for i, p := range processes {
		if before[i], err = p.cpuTime(); err != nil {
			return nil, err
		}
	}
	if err := sleep(ctx, d); err != nil {
		return nil, err
	}
	for i, p := range processes {
		after, err := p.cpuTime()
		if err != nil {
			return nil, err
		}
		shares = append(shares, 100*(after-before[i]).Seconds()/time.Since(began).Seconds())
	}
	return shares, nil
}
