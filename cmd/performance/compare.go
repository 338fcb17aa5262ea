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
	var with client
	if r.client != nil {
		if with, err = l.newClient(ctx, r, s); err != nil {
			return err
		}
		config.Operation = with.operation
	}
	if with.close != nil {
		defer func() { err = errors.Join(err, with.close()) }()
	}
	for _, one := range s.servers {
		registry := l.registryOf(r, one)
		fresh := r.between == empty && r.client == nil // It needs no emptying for its first turn.
		registry.BeforeTurn = func(ctx context.Context) error {
			if fresh {
				fresh = false
				return errors.Join(settle.do(ctx, one), s.awaitRest(ctx))
			}
			if with.beforeTurn != nil {
				if err := with.beforeTurn(ctx); err != nil {
					return err
				}
			}
			return s.beforeTurn(ctx, r, one)
		}
		config.Registries = append(config.Registries, registry)
	}
	var readsErr error
	config.Progress = func(name string, number int, turn bench.Turn) {
		fmt.Fprintf(l.progress, "%s: %s, turn %d of %d: %d operations in %.1f s, %d errors%s\n",
			r.name, name, number, config.Turns, turn.Operations, turn.Seconds, turn.Failed, firstFault(turn))
		if r.aims.reads > 0 && name == string(atoll) {
			reads, err := s.ours.mostReads(ctx)
			res.Reads, readsErr = max(res.Reads, reads), errors.Join(readsErr, err)
		}
	}
	res.Report, err = bench.Run(ctx, config)
	return errors.Join(err, readsErr)
}

// registryOf is how a server takes part in a row.
func (l *lab) registryOf(r row, one served) bench.Registry {
	registry := one.registry()
	c, isCluster := one.(*cluster)
	if !isCluster {
		registry.Tags = r.peerTags
		return registry
	}
	if r.dead {
		registry.URLs = registry.URLs[:r.nodes-1] // as a balancer has it that asks nodes whether they are there
	}
	if l.options.profile != "" {
		registry.Observe = c.profiler(l.options.profile, r.name, l.options.duration)
	}
	return registry
}

// beforeTurn gets one server ready for its turn.
func (s *stage) beforeTurn(ctx context.Context, r row, next served) error {
	if c, isCluster := next.(*cluster); isCluster && r.dead {
		if err := c.killLast(); err != nil {
			return err
		}
	}
	if err := r.between.do(ctx, next); err != nil {
		return err
	}
	return s.awaitRest(ctx)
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
