package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

// elections are deaths of the leader while all other nodes have slow disks. The promised times hold without further faults.
func elections() []Nemesis {
	election := func(name string, delay, limit time.Duration, unmixed bool) Nemesis {
		return Nemesis{
			Name: name, Does: fmt.Sprintf("each fsync takes %s longer, and the leader is killed; another one must serve within %.0f s", delay, limit.Seconds()),
			Group: Disks, Needs: []Need{NeedTrace}, Unmixed: unmixed, solitary: true,
			Strike: onLeader(func(ctx context.Context, f *Field, leader *cluster.Node) error {
				return f.electSlowly(ctx, name, leader, delay, limit)
			}),
		}
	}
	return []Nemesis{
		election("slow-election", 250*time.Millisecond, 10*time.Second, false),
		election("slowest-election", time.Second, 60*time.Second, true),
	}
}

// electSlowly delays the syncs of all followers, kills the leader, and waits up to limit for another one.
func (f *Field) electSlowly(ctx context.Context, kind string, leader *cluster.Node, delay, limit time.Duration) (err error) {
	ctx, cancel := healing(ctx)
	defer cancel()
	followers := f.others(leader)
	t := f.begin(kind, followers...)
	defer t.end()
	var tracers []*tracer
	defer func() {
		for _, s := range tracers {
			err = errors.Join(err, s.stop(), s.forget())
		}
	}()
	for _, n := range followers {
		s, _, err := f.attach(n, "fsync,fdatasync", fmt.Sprintf("delay_enter=%d", delay.Microseconds()))
		if s != nil {
			tracers = append(tracers, s)
		}
		if err != nil {
			return err
		}
	}
	f.hold(ctx, time.Second, 4*time.Second)
	restart, err := f.takeDown(leader)
	if err != nil {
		return err
	}
	killed := time.Now()
	if err := f.Cluster.WaitServing(ctx, limit); err != nil {
		return errors.Join(err, restart())
	}
	took, delayed := time.Since(killed), 0
	for _, s := range tracers {
		count, countErr := s.struck()
		delayed, err = delayed+count, errors.Join(err, countErr)
	}
	if delayed > 0 {
		t.saw("%d syncs were delayed, and a leader served %.1f s after the death of %s", delayed, took.Seconds(), leader.Name)
	}
	return errors.Join(err, restart())
}
