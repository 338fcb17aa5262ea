package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const usualPhase = "as usual"

// timePhase repeats a turn until the load has run for --duration, but at most so many times, and records the latencies.
func (r *scaleRun) timePhase(ctx context.Context, phase string, turns int, turn func(*steadyLoad) error) error {
	load := &steadyLoad{site: r.site, rate: r.options.rate}
	err := r.site.awaitRest(ctx)
	taken := 0
	for ; err == nil && taken < turns && load.took < r.options.duration; taken++ {
		err = turn(load)
	}
	if load.took == 0 {
		r.say("not measured: no request was made %s", phase)
		return err
	}
	r.say("the load ran for %s; turns: %d", load.took.Round(time.Millisecond), taken)
	return errors.Join(err, r.recordLatency("pushes", phase, &load.pushes), r.recordLatency("pulls", phase, &load.pulls))
}

func (r *scaleRun) recordLatency(what, phase string, t *tally) error {
	name := "p99 of " + what + " "
	p99 := inMS(percentile(t.times, 99))
	r.record(r.site, name+phase, p99, "ms")
	if phase != usualPhase {
		r.compare(p99, r.size, name+usualPhase, wantedOfUsual)
	}
	r.say("    %d of %d failed, wanted none; median %.1f ms, longest %.1f ms",
		t.failures, len(t.times), inMS(percentile(t.times, 50)), inMS(percentile(t.times, 100)))
	return t.failure(what)
}

func (r *scaleRun) loadAsUsual(ctx context.Context) error {
	return r.timePhase(ctx, usualPhase, 1, func(load *steadyLoad) error {
		// The first requests after the restarts are slow, which would flatter every ratio.
		warmUp := &steadyLoad{site: r.site, rate: r.options.rate}
		err := warmUp.during(ctx, func(ctx context.Context) error { return sleep(ctx, r.options.duration/6) })
		err = errors.Join(err, warmUp.pushes.failure("first pushes"), warmUp.pulls.failure("first pulls"))
		return errors.Join(err, load.during(ctx, func(ctx context.Context) error { return sleep(ctx, r.options.duration) }))
	})
}

func (r *scaleRun) loadDuringCheck(ctx context.Context) error {
	return r.timePhase(ctx, "during a check", r.options.turns, func(load *steadyLoad) error {
		if _, err := r.site.restartCold(ctx); err != nil {
			return err
		}
		verified, err := r.site.isVerified(ctx)
		if err != nil {
			return err
		}
		if verified {
			r.say("the node had checked its state before it was ready")
			return nil
		}
		return load.during(ctx, r.site.awaitVerified)
	})
}

func (r *scaleRun) loadDuringBackup(ctx context.Context) error {
	file := filepath.Join(r.folder, "backup.atoll")
	return r.timePhase(ctx, "during a backup", r.options.turns, func(load *steadyLoad) error {
		defer os.Remove(file)
		return load.during(ctx, func(ctx context.Context) error { return r.site.command(ctx, "backup", "--blobs=false", "--to="+file) })
	})
}

func (r *scaleRun) loadDuringCompaction(ctx context.Context) error {
	compacted := false
	err := r.timePhase(ctx, "during a compaction", 1, func(load *steadyLoad) error {
		err := load.during(ctx, r.site.compact)
		compacted = err == nil
		return err
	})
	if !compacted {
		return err
	}
	return errors.Join(err, r.weighFollower(ctx, "state for each image after a compaction"))
}

func (r *scaleRun) loadDuringJoin(ctx context.Context) error {
	hosts, err := r.ports.hosts(1)
	if err != nil {
		return err
	}
	joiner, err := r.site.newNode(ctx, fmt.Sprint("joiner-", time.Now().Unix()), hosts[0])
	if err != nil {
		return err
	}
	// The shards that it would be given would all have to move back.
	if err := r.site.command(ctx, "cluster", "rebalance", "--pause"); err != nil {
		return err
	}
	err = r.timePhase(ctx, "during a join", 1, func(load *steadyLoad) error {
		return load.during(ctx, func(ctx context.Context) error { return r.site.boot(ctx, joiner) })
	})
	return errors.Join(err, r.site.undoJoin(ctx, joiner))
}

// undoJoin leaves the cluster with its three nodes, also after ctx has ended.
func (s *site) undoJoin(ctx context.Context, joiner *node) (err error) {
	if joiner.process != nil {
		err = s.command(ctx, "drain", joiner.name, "--wait")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readyTimeout)
	defer cancel()
	if joiner.process != nil {
		err = errors.Join(err, s.command(ctx, "node", "remove", joiner.name, "--force"))
		err = errors.Join(err, joiner.process.stop())
		err = errors.Join(err, os.RemoveAll(joiner.data))
	}
	return errors.Join(err, s.command(ctx, "cluster", "rebalance", "--resume"))
}
