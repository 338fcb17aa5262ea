package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

const (
	// A server is at rest if none of its processes takes more than restPercent of a core during restInterval.
	restPercent  = 10
	restInterval = 100 * time.Millisecond
)

// compare has the running servers do the turns of the result's row, and fills in the result.
func (l *lab) compare(ctx context.Context, s *stage, res *result) (err error) {
	r := res.row
	config := r.config(l.options)
	meters := map[string]*meter{}
	defer func() {
		for _, m := range meters {
			err = errors.Join(err, m.groups.release())
		}
	}()
	for _, one := range s.servers {
		m := &meter{server: one}
		registry := l.registryOf(r, m)
		registry.BeforeTurn = s.turnPreparer(r, m)
		meters[registry.Name] = m
		config.Registries = append(config.Registries, registry)
	}
	var turnsErr error
	res.Costs = map[string][]cost{}
	config.Progress = func(name string, number int, turn bench.Turn) {
		spent, err := meters[name].end(turn, res.costMetric())
		res.Costs[name], turnsErr = append(res.Costs[name], spent), errors.Join(turnsErr, err)
		fmt.Fprintf(l.progress, "%s: %s, turn %d of %d: %d operations in %.1f s, %d errors%s\n",
			r.name, name, number, config.Turns, turn.Operations, turn.Seconds, turn.Failed, firstFault(turn))
	}
	res.Report, err = bench.Run(ctx, config)
	return errors.Join(err, turnsErr)
}

// registryOf is how a server takes part in a row.
func (l *lab) registryOf(r row, m *meter) bench.Registry {
	registry := m.server.registry()
	registry.Observe = func(context.Context) error { return m.begin() }
	if c, isCluster := m.server.(*cluster); isCluster && l.options.profile != "" {
		profile := c.profiler(l.options.profile, r.name, l.options.duration)
		registry.Observe = func(ctx context.Context) error { return errors.Join(m.begin(), profile(ctx)) }
	}
	return registry
}

// turnPreparer returns what gets one server ready for each of its turns.
func (s *stage) turnPreparer(r row, m *meter) func(context.Context) error {
	next := r.between
	if next == empty { // It needs no emptying for its first turn.
		next = settle
	}
	return func(ctx context.Context) error {
		if err := s.awaitRest(ctx); err != nil { // A restart would end the caching of what was just pushed.
			return err
		}
		if err := next.do(ctx, m.server); err != nil {
			return err
		}
		next = r.between
		if err := s.awaitRest(ctx); err != nil {
			return err
		}
		return m.prepare(ctx, r.capPercent)
	}
}

// awaitRest waits until no server works in the background, which would take processor time from the turn of another.
func (s *stage) awaitRest(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	var processes []*process
	for _, one := range s.servers {
		processes = append(processes, one.processes()...)
	}
	return awaitRestOf(ctx, processes)
}

func awaitRestOf(ctx context.Context, processes []*process) error {
	for busy := true; busy; {
		shares, err := coreShares(ctx, processes, restInterval)
		if err != nil {
			return fmt.Errorf("wait until all servers are at rest: %w", err)
		}
		busy = slices.Max(shares) > restPercent
		for _, p := range processes {
			children, err := p.children() // atoll reads the packages of new layers in child processes.
			if err != nil {
				return err
			}
			busy = busy || len(children) > 0
		}
	}
	return nil
}
