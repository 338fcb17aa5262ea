package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

const (
	// noticeTime is how long it may take until all voters have saved what another node has reported.
	noticeTime = 4 * time.Second
	// stopTimeout is the time for a clone, or a node with lost writes, to find out what it is.
	stopTimeout = 30 * time.Second
)

// What nodes say when their guards take effect.
const (
	saysRolledBack = "this node's data was rolled back"
	saysCaughtUp   = "has caught up after its rollback"
	saysCopy       = "is a copy of"
	saysRescue     = " rescue'"
)

// copies are faults with snapshots of a node's data folders. They are noticed only if nodes reach each other, so they come alone.
func copies() []Nemesis {
	return []Nemesis{
		{
			Name: "rollback", Does: "a voter is reset to a snapshot, and starts with those that missed the last writes; the others return later",
			Group: Data, Destroys: true, solitary: true, Strike: withSnapshot(rollback),
		},
		{
			Name: "clone", Does: "a copy of a running node starts on another machine, with an address of its own or that of the node",
			Group: Members, solitary: true, Strike: withSnapshot(clone),
		},
	}
}

// withSnapshot makes a fault one of a voter of which there is a snapshot, taken while it ran or while it was down.
func withSnapshot(strike func(context.Context, *Field, *cluster.Node, *cluster.Snapshot) error) func(context.Context, *Field) error {
	return func(ctx context.Context, f *Field) error {
		ctx, cancel := healing(ctx)
		defer cancel()
		voters, err := f.voters(ctx)
		if err != nil {
			return err
		}
		snapshots, err := f.snapshot(ctx, voters[0], f.Rand.IntN(2) == 0)
		if err == nil {
			err = strike(ctx, f, voters[0], snapshots[0])
		}
		return errors.Join(err, snapshots.Remove())
	}
}

// snapshot copies a node's data folders while it is frozen, or between a kill and a new start. The caller removes the snapshot,
// even after an error.
func (f *Field) snapshot(ctx context.Context, n *cluster.Node, running bool) (cluster.Snapshots, error) {
	if running {
		t := f.begin("pause", n)
		defer t.end()
		snapshot, err := f.Cluster.Snapshots(ctx, n)
		if err == nil {
			t.saw("process %d of %s was frozen for a snapshot", n.Pid(), n.Name)
		}
		return snapshot, err
	}
	restart, err := f.takeDown(n)
	if err != nil {
		return nil, err
	}
	snapshot, err := f.Cluster.Snapshots(ctx, n)
	return snapshot, errors.Join(err, restart(), f.recovered(ctx, false))
}

// rollback lets a bare majority with n acknowledge writes, and kills it. Then n returns from the snapshot, together with the
// voters that missed those writes. They are a majority too, and must elect nobody until the others are back.
func rollback(ctx context.Context, f *Field, n *cluster.Node, snapshot *cluster.Snapshot) error {
	if err := f.progress(ctx, n); err != nil {
		return err
	}
	f.hold(ctx, noticeTime, noticeTime)
	behind, ahead, err := f.splitVoters(ctx, n)
	if err != nil {
		return err
	}
	t := f.begin("rollback", n)
	defer t.end()
	startBehind, err := f.takeDown(behind...)
	if err != nil {
		return err
	}
	if err := f.progress(ctx, n); err != nil {
		return errors.Join(err, startBehind())
	}
	f.hold(ctx, time.Second, 3*time.Second)
	startAhead, err := f.takeDown(ahead...)
	if err != nil {
		return err
	}
	logged := n.LogSize()
	if err := errors.Join(n.Kill(), snapshot.Restore(), n.Start(), startBehind()); err != nil {
		return err
	}
	f.hold(ctx, 6*time.Second, 8*time.Second)
	if err := startAhead(); err != nil {
		return err
	}
	if err := t.awaitLog(ctx, n, logged, saysRolledBack, saysCaughtUp); err != nil {
		return err
	}
	return f.refilled(ctx)
}

// clone starts a second process on the snapshot. It must end by itself, and nobody else may notice.
func clone(ctx context.Context, f *Field, n *cluster.Node, snapshot *cluster.Snapshot) error {
	if err := f.progress(ctx, n); err != nil {
		return err
	}
	f.hold(ctx, 0, noticeTime)
	sameAddress := f.Rand.IntN(2) == 0
	t := f.beginOn("clone", "copy-of-"+n.Name)
	defer t.end()
	twin, err := snapshot.StartClone(sameAddress)
	if err != nil {
		return err
	}
	if err := errors.Join(twin.AwaitEnd(stopTimeout), twin.Kill()); err != nil {
		return fmt.Errorf("the copy of %s: %w", n.Name, err)
	}
	said := twin.LogFrom(0)
	if exits := twin.Exits(); len(exits) > 0 || !strings.Contains(said, saysCopy) {
		return fmt.Errorf("%w: the copy of %s ends with status 3 and says %q: %v: %s", cluster.ErrNotSo, n.Name, saysCopy, exits, lastWords(said))
	}
	t.saw("it claimed the address of %s: %v; it ended: %s", n.Name, sameAddress, lastWords(said))
	return f.progress(ctx, n) // The others still send their entries to the original.
}

// voters returns the members that vote, in a random order.
func (f *Field) voters(ctx context.Context) ([]*cluster.Node, error) {
	all := f.Cluster.Pick(f.Rand, len(f.Cluster.Members()))
	var voters []*cluster.Node
	err := f.Cluster.Eventually(ctx, recoverTimeout, "three nodes or more vote", func() error {
		status, err := f.Cluster.View(ctx)
		if err != nil {
			return err
		}
		voters = slices.DeleteFunc(slices.Clone(all), func(n *cluster.Node) bool {
			told := status.Find(n.Name)
			return told == nil || !told.Voter
		})
		if want := min(len(all), 3); len(voters) < want {
			return fmt.Errorf("only %v do", cluster.NamesOf(voters))
		}
		return nil
	})
	return voters, err
}

// splitVoters returns the largest minority of the voters that leaves out n, and all other members but n.
func (f *Field) splitVoters(ctx context.Context, n *cluster.Node) (minority, rest []*cluster.Node, err error) {
	voters, err := f.voters(ctx)
	if err != nil {
		return nil, nil, err
	}
	size := (len(voters) - 1) / 2
	minority = slices.DeleteFunc(voters, func(voter *cluster.Node) bool { return voter == n })[:size]
	return minority, slices.DeleteFunc(f.others(n), func(other *cluster.Node) bool { return slices.Contains(minority, other) }), nil
}

// progress waits until a node has applied further entries. Even an idle cluster writes every few seconds.
func (f *Field) progress(ctx context.Context, n *cluster.Node) error {
	var first *cluster.Status
	return f.Cluster.Eventually(ctx, recoverTimeout, n.Name+" applies new entries", func() error {
		status, err := n.Status(ctx)
		if err != nil {
			return err
		}
		if first == nil {
			first = status
		}
		if status.StateIndex <= first.StateIndex {
			return fmt.Errorf("it stays at log index %d", status.StateIndex)
		}
		return nil
	})
}
