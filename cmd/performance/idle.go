package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"
)

// idleTime is the least time of a turn, since nodes do some things only every few seconds.
const idleTime = 8 * time.Second

// idling is a trial of what nodes take without clients.
func idling(ctx context.Context, l *lab, c *cluster) (findings []finding, _ error) {
	leader, leaderErr := c.choose(ctx, true)
	follower, followerErr := c.choose(ctx, false)
	if err := errors.Join(leaderErr, followerErr, sleep(ctx, idleTime)); err != nil {
		return nil, err
	}
	watched, span := []*process{leader.process, follower.process}, max(idleTime, l.options.duration)
	var shares, wakeUps [2][]float64
	for range l.options.turns {
		before := []float64{leader.process.wakeUps(), follower.process.wakeUps()}
		percents, err := coreShares(ctx, watched, span)
		if err != nil {
			return nil, err
		}
		for i, p := range watched {
			shares[i] = append(shares[i], percents[i])
			wakeUps[i] = append(wakeUps[i], (p.wakeUps()-before[i])/span.Seconds())
		}
	}
	for i, role := range []string{"the leader", "another node"} {
		findings = append(findings, bounds{median: 0.8}.judge(role, "% of a core", shares[i]), bounds{median: 100}.judge(role, "wake-ups/s", wakeUps[i]))
	}
	return findings, nil
}

// wakeUps returns how often the process's threads have slept so far.
func (p *process) wakeUps() (sum float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", p.pid())) // The pattern is sound.
	for _, thread := range threads {
		text, _ := procValue(thread, "voluntary_ctxt_switches", "") // It may have ended.
		count, _ := strconv.ParseFloat(text, 64)
		sum += count
	}
	return sum
}

func cpuTimes(processes []*process) (times []time.Duration, _ error) {
	for _, p := range processes {
		taken, err := p.cpuTime()
		if err != nil {
			return nil, err
		}
		times = append(times, taken)
	}
	return times, nil
}

// coreShares watches processes for a time, and returns how many percent of a core each has taken.
func coreShares(ctx context.Context, processes []*process, d time.Duration) (shares []float64, _ error) {
	began := time.Now()
	before, err := cpuTimes(processes)
	if err != nil {
		return nil, err
	}
	if err := sleep(ctx, d); err != nil {
		return nil, err
	}
	after, err := cpuTimes(processes)
	for i := range after {
		shares = append(shares, 100*(after[i]-before[i]).Seconds()/time.Since(began).Seconds())
	}
	return shares, err
}
