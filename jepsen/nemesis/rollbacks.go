package nemesis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

// wideRollbacks reset more nodes than may lose their shards. No cluster could keep the blobs that are pushed after such snapshots,
// so clients wait meanwhile, and the nemesis pushes marks, which need no shards.
func wideRollbacks() []Nemesis {
	wide := func(name, does string, strike func(context.Context, *Field) error) Nemesis {
		return Nemesis{Name: name, Does: does, Group: Data, Destroys: true, solitary: true, Strike: withoutClients(strike)}
	}
	return []Nemesis{
		wide("rollback-most", "most voters are reset to snapshots, such as two of three; what the others have must prevail", rollbackMost),
		wide("rollback-all", "all nodes are reset to snapshots that were taken together, or seconds apart; the latest must prevail", rollbackAll),
		wide("rollback-unseen", "all nodes but one are reset, and go on while that one is away; it must stop, and a rescue bring its tags back", rollbackUnseen),
	}
}

// withoutClients keeps all clients waiting during a fault, and then waits until no shard is missing.
func withoutClients(strike func(context.Context, *Field) error) func(context.Context, *Field) error {
	return func(ctx context.Context, f *Field) error {
		ctx, cancel := healing(ctx)
		defer cancel()
		// An extent that is brought into line is written anew, like a pushed one.
		if f.Cluster.HasZones() {
			if err := f.Cluster.WaitZonesProtected(ctx, protectTimeout); err != nil {
				return err
			}
		}
		if err := f.holdingClients(ctx, strike); err != nil {
			return err
		}
		return f.refilled(ctx)
	}
}

func (f *Field) holdingClients(ctx context.Context, strike func(context.Context, *Field) error) error {
	f.Clients.Lock()
	defer f.Clients.Unlock()
	if err := f.Cluster.WaitHealthy(ctx); err != nil { // The last pushes get all their shards.
		return err
	}
	// An extent that is converted or moved gets new shards too, and a healthy cluster may still be at that.
	asked := f.Cluster.DataNodes()[0]
	if err := f.command(ctx, asked, "cluster", "rebalance", "--pause"); err != nil {
		return err
	}
	if err := f.awaitIdleRepair(ctx); err != nil {
		return err
	}
	if err := strike(ctx, f); err != nil {
		return err
	}
	return f.command(ctx, asked, "cluster", "rebalance", "--resume")
}

// awaitIdleRepair waits until no node works on an extent. It asks the leader, since the others know only its last heartbeat.
func (f *Field) awaitIdleRepair(ctx context.Context) error {
	return f.Cluster.Eventually(ctx, recoverTimeout, "no extent is being rewritten", func() error {
		leader := f.Cluster.Leader(ctx)
		if leader == nil {
			return errors.New("no node leads")
		}
		out, err := leader.Command(ctx, "cluster", "repair", "--json")
		if err != nil {
			return err
		}
		var repair struct {
			Running map[string]int `json:"running"`
		}
		if err := json.Unmarshal([]byte(out), &repair); err != nil {
			return err
		}
		if len(repair.Running) > 0 {
			return fmt.Errorf("the nodes work on %v", repair.Running)
		}
		return nil
	})
}

// rollbackMost resets a bare majority of the voters, while all other nodes go on running.
func rollbackMost(ctx context.Context, f *Field) (err error) {
	voters, err := f.voters(ctx)
	if err != nil {
		return err
	}
	nodes := voters[:len(voters)/2+1]
	t := f.begin("rollback-most", nodes...)
	defer t.end()
	snapshots, err := f.Cluster.Snapshots(ctx, nodes...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, snapshots.Remove()) }()
	mark, err := f.pushKnownMark(ctx)
	if err != nil {
		return err
	}
	logged := logSizes(nodes)
	if err := errors.Join(each(nodes, (*cluster.Node).Kill), snapshots.Restore(), each(nodes, (*cluster.Node).Start)); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := t.awaitLog(ctx, n, logged[n], saysRolledBack, saysCaughtUp); err != nil {
			return err
		}
	}
	return f.recoveredWith(ctx, mark)
}

// rollbackAll resets all nodes to snapshots of one, two or three moments. The last moment has a voter, and its nodes start first, so
// that the others hear of their rollback. Otherwise the case would be that of rollbackUnseen.
func rollbackAll(ctx context.Context, f *Field) (err error) {
	voters, err := f.voters(ctx)
	if err != nil {
		return err
	}
	moments := make([][]*cluster.Node, 1+f.Rand.IntN(3))
	last := len(moments) - 1
	moments[last] = voters[:1:1]
	for i, n := range f.others(voters[0]) {
		moments[i%len(moments)] = append(moments[i%len(moments)], n)
	}
	all := f.Cluster.Members()
	t := f.begin("rollback-all", all...)
	defer t.end()
	var snapshots cluster.Snapshots
	defer func() { err = errors.Join(err, snapshots.Remove()) }()
	var marks []string
	for _, nodes := range moments {
		mark, err := f.pushKnownMark(ctx)
		if err != nil {
			return err
		}
		more, err := f.Cluster.Snapshots(ctx, nodes...)
		if err != nil {
			return err
		}
		marks, snapshots = append(marks, mark), append(snapshots, more...)
		t.saw("%v were copied after %s", cluster.NamesOf(nodes), mark)
	}
	if _, err := f.Cluster.PushMark(ctx); err != nil { // No snapshot has this one.
		return err
	}
	if err := errors.Join(each(all, (*cluster.Node).Kill), snapshots.Restore(), each(moments[last], (*cluster.Node).Start)); err != nil {
		return err
	}
	f.hold(ctx, noticeTime, noticeTime)
	if err := each(all, (*cluster.Node).Start); err != nil {
		return err
	}
	return f.recoveredWith(ctx, marks...)
}

// rollbackUnseen resets all nodes but one, which is away until they have written a history of their own. The marks of both histories
// must be there in the end.
func rollbackUnseen(ctx context.Context, f *Field) (err error) {
	n := f.leaderOrDataNode(ctx)
	all, others := f.Cluster.Members(), f.others(n)
	t := f.begin("rollback-unseen", all...)
	defer t.end()
	snapshots, err := f.Cluster.Snapshots(ctx, others...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, snapshots.Remove()) }()
	lost, err := f.pushKnownMark(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(each(all, (*cluster.Node).Kill), snapshots.Restore(), each(others, (*cluster.Node).Start)); err != nil {
		return err
	}
	later, err := f.Cluster.PushMark(ctx)
	if err != nil {
		return err
	}
	if err := t.awaitStop(n); err != nil {
		return err
	}
	if err := n.Rescue(ctx); err != nil {
		return err
	}
	t.saw("the rescue of %s has succeeded", n.Name)
	if err := n.Start(); err != nil {
		return err
	}
	return f.recoveredWith(ctx, lost, later)
}

// awaitStop starts a node that has lost writes. It must end with status 3, and name the remedy.
func (t *fault) awaitStop(n *cluster.Node) error {
	logged, before := n.LogSize(), ends(n)
	if err := n.Start(); err != nil {
		return err
	}
	n.LetGo()
	if err := n.AwaitEnd(stopTimeout); err != nil {
		return fmt.Errorf("it has writes that the cluster has lost: %w", err)
	}
	said := n.LogFrom(logged)
	if ends(n) > before || !strings.Contains(said, saysRescue) {
		return fmt.Errorf("%w: %s ends with status 3 and says %q: %s", cluster.ErrNotSo, n.Name, saysRescue, lastWords(said))
	}
	t.saw("%s ended: %s", n.Name, lastWords(said))
	return nil
}

// pushKnownMark pushes a mark, and waits until all nodes have it, and remember that the others have it.
func (f *Field) pushKnownMark(ctx context.Context) (string, error) {
	mark, err := f.Cluster.PushMark(ctx)
	if err == nil {
		err = f.Cluster.CheckMarks(ctx, mark)
	}
	if err == nil {
		f.hold(ctx, noticeTime, noticeTime)
	}
	return mark, err
}

// recoveredWith waits until all nodes are ready, and reads marks from them.
func (f *Field) recoveredWith(ctx context.Context, marks ...string) error {
	if err := f.recovered(ctx, false); err != nil {
		return err
	}
	return f.Cluster.CheckMarks(ctx, marks...)
}

// refilled waits until nodes that were reset have all their shards again. Only a scrub without findings shows that.
func (f *Field) refilled(ctx context.Context) error {
	if err := f.recovered(ctx, true); err != nil {
		return err
	}
	return f.Cluster.ScrubClean(ctx)
}

func logSizes(nodes []*cluster.Node) map[*cluster.Node]int64 {
	sizes := make(map[*cluster.Node]int64, len(nodes))
	for _, n := range nodes {
		sizes[n] = n.LogSize()
	}
	return sizes
}
