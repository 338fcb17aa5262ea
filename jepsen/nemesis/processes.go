package nemesis

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

// awayLow and awayHigh bound an absence that is long enough for a node to be recorded as down, which takes about 20 s, and for
// its shards to be rebuilt elsewhere.
const (
	awayLow  = 25 * time.Second
	awayHigh = 40 * time.Second
)

// processes are faults of processes: they end, freeze, or run another release.
func processes() []Nemesis {
	return []Nemesis{
		{Name: "kill", Does: "kill -9 of a follower, and restart", Group: Processes, Strike: func(ctx context.Context, f *Field) error {
			return kill(ctx, f, "kill", f.follower(ctx))
		}},
		{Name: "kill-leader", Does: "kill -9 of the leader, and restart", Group: Processes, Strike: onLeader(func(ctx context.Context, f *Field, leader *cluster.Node) error {
			return kill(ctx, f, "kill-leader", leader)
		})},
		{Name: "kill-all", Does: "kill -9 of all nodes at once, and restart", Group: Processes, Strike: func(ctx context.Context, f *Field) error {
			return kill(ctx, f, "kill-all", f.Cluster.Members()...)
		}},
		{Name: "away", Does: "a node is killed for 25 to 40 s, so that its shards are rebuilt elsewhere, and comes back with its old data", Group: Processes, Strike: func(ctx context.Context, f *Field) error {
			n := f.leaderOrOne(ctx)
			return away(ctx, f, "away", n, n.Kill, func(*fault) error { return n.Start() })
		}},
		{Name: "pause", Does: "SIGSTOP of a follower for 1 to 12 s", Group: Processes, Strike: func(ctx context.Context, f *Field) error {
			return pause(ctx, f, "pause", f.follower(ctx))
		}},
		{Name: "pause-leader", Does: "SIGSTOP of the leader for 1 to 12 s", Group: Processes, Strike: onLeader(func(ctx context.Context, f *Field, leader *cluster.Node) error {
			return pause(ctx, f, "pause-leader", leader)
		})},
		{Name: "rolling", Does: "every node is stopped (SIGTERM) and started again, one after the other", Group: Processes, Strike: func(ctx context.Context, f *Field) error {
			return f.roll(ctx, "rolling", "", f.Cluster.Members())
		}},
		{Name: "compact", Does: "all nodes compact their state twice, and one is killed during the second time", Group: Processes, Strike: compact},
		{Name: "mixed-versions", Does: "the cluster is founded by another release, and some nodes run the one and some the other; halfway all are upgraded, and the level rises", Group: Processes, Needs: []Need{NeedPrevious}, Strike: mixedVersions},
	}
}

func kill(ctx context.Context, f *Field, kind string, nodes ...*cluster.Node) error {
	t := f.begin(kind, nodes...)
	defer t.end()
	before := pids(nodes)
	err := each(nodes, (*cluster.Node).Kill)
	t.sawGone(before, nodes)
	f.last(ctx, time.Second, 8*time.Second)
	return errors.Join(err, each(nodes, (*cluster.Node).Start))
}

// takeDown kills nodes as a part of another fault, and records that as a fault of its own, which restart ends.
func (f *Field) takeDown(nodes ...*cluster.Node) (restart func() error, err error) {
	t := f.begin("kill", nodes...)
	before := pids(nodes)
	if err := each(nodes, (*cluster.Node).Kill); err != nil {
		t.end()
		return nil, err
	}
	t.sawGone(before, nodes)
	return func() error {
		defer t.end()
		return each(nodes, (*cluster.Node).Start)
	}, nil
}

func pause(ctx context.Context, f *Field, kind string, n *cluster.Node) error {
	t := f.begin(kind, n)
	defer t.end()
	err := n.Pause()
	f.last(ctx, time.Second, 11*time.Second)
	if _, silent := f.Cluster.ClockOffset(context.WithoutCancel(ctx), n); silent != nil && err == nil {
		t.saw("process %d of %s does not answer", n.Pid(), n.Name)
	}
	return errors.Join(err, n.Resume())
}

// away keeps a node away until it is recorded as down, and lets it come back.
func away(ctx context.Context, f *Field, kind string, n *cluster.Node, leave func() error, comeBack func(*fault) error) error {
	before := f.view(ctx)
	t := f.begin(kind, n)
	defer t.end()
	err := leave()
	f.last(ctx, awayLow, awayHigh)
	if during := f.view(ctx, n); before != nil && during != nil {
		was, is := before.Find(n.Name), during.Find(n.Name)
		if was != nil && is != nil && is.Down() {
			t.saw("%s is recorded as down, and has %d shards by the records, which were %d", n.Name, is.Shards, was.Shards)
		}
	}
	return errors.Join(err, comeBack(t))
}

// roll restarts nodes one after the other, each when all are ready, with another program unless that is empty.
func (f *Field) roll(ctx context.Context, kind, program string, nodes []*cluster.Node) error {
	ctx, cancel := healing(ctx)
	defer cancel()
	for _, n := range nodes {
		if err := f.restart(ctx, kind, program, n); err != nil {
			return err
		}
	}
	return nil
}

func (f *Field) restart(ctx context.Context, kind, program string, n *cluster.Node) error {
	t := f.begin(kind, n)
	defer t.end()
	before := n.Pid()
	err := n.Terminate()
	t.sawGone([]int{before}, []*cluster.Node{n})
	if program != "" {
		n.SetProgram(program)
		t.saw("it runs %s", filepath.Base(program))
	}
	return errors.Join(err, n.Start(), f.Cluster.WaitReady(ctx, recoverTimeout))
}

// each calls do for all nodes at the same time.
func each(nodes []*cluster.Node, do func(*cluster.Node) error) error {
	faults := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { faults[i] = do(n) })
	}
	all.Wait()
	return errors.Join(faults...)
}
