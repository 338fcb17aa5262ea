package nemesis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

// endTimeout is the time for a removed node to end, which may be cut off meanwhile.
const endTimeout = 90 * time.Second

// members are changes of membership.
func members() []Nemesis {
	return []Nemesis{
		{Name: "membership", Does: "a node joins, and another one is drained and removed", Group: Members, Needs: []Need{NeedSpare}, Destroys: true, Strike: func(ctx context.Context, f *Field) error {
			return f.exchange(ctx, "membership", true)
		}},
		{Name: "replace", Does: "a node dies for good; another one joins in its place, and the dead one is removed", Group: Members, Needs: []Need{NeedSpare}, Destroys: true, Strike: func(ctx context.Context, f *Field) error {
			return f.exchange(ctx, "replace", false)
		}},
		{Name: "drain", Does: "a node is emptied, and takes shards again", Group: Members, Destroys: true, Strike: drain},
	}
}

// exchange adds a node, and removes another one, alive or dead.
func (f *Field) exchange(ctx context.Context, kind string, alive bool) error {
	n := f.leaderOrDataNode(ctx)
	t := f.begin(kind, n)
	defer t.end()
	before := f.view(ctx, n)
	if !alive {
		if err := n.Kill(); err != nil {
			return err
		}
		f.last(ctx, time.Second, 4*time.Second)
	}
	if err := f.join(ctx, n.Zone()); err != nil {
		return err
	}
	if alive {
		f.last(ctx, time.Second, 4*time.Second)
	}
	if err := f.leave(ctx, n, alive); err != nil {
		return err
	}
	if after := f.view(ctx, n); before != nil && after != nil && after.Find(n.Name) == nil {
		t.saw("the nodes are %v, and were %v", after.Names(), before.Names())
	}
	return nil
}

// drain drains a node, completely or not, and cancels the drain.
func drain(ctx context.Context, f *Field) error {
	n := f.dataNodes(1)[0]
	t := f.begin("drain", n)
	defer t.end()
	heal, cancel := healing(ctx)
	defer cancel()
	argv := []string{"drain", n.Name}
	if f.Rand.IntN(2) == 0 {
		argv = append(argv, "--wait")
	}
	before := f.view(ctx, n)
	asked := f.others(n)[0]
	err := f.Cluster.Eventually(heal, healTimeout, "the drain of "+n.Name+" is done or rightly refused", func() error {
		_, err := asked.Command(heal, argv...)
		if f.lacksRoom(err) {
			t.saw("%v", err)
			return nil
		}
		return err
	})
	f.last(ctx, time.Second, 6*time.Second)
	if during := f.view(ctx, n); before != nil && during != nil {
		was, is := before.Find(n.Name), during.Find(n.Name)
		if was != nil && is != nil && is.Draining {
			t.saw("%s drains, and has %d shards by the records, which were %d", n.Name, is.Shards, was.Shards)
		}
	}
	return errors.Join(err, f.command(heal, f.others(n)[0], "drain", n.Name, "--cancel"))
}

// lacksRoom reports whether a drain was refused for lack of space, and shards do take more than half of the disks.
func (f *Field) lacksRoom(refusal error) bool {
	if refusal == nil || !strings.Contains(refusal.Error(), "the other nodes can't hold its shards") {
		return false
	}
	percent, err := f.Cluster.Fullness()
	return err == nil && percent > 50
}

// command repeats an operator's command until it succeeds, since another fault may prevent it.
func (f *Field) command(ctx context.Context, n *cluster.Node, args ...string) error {
	return f.Cluster.Eventually(ctx, healTimeout, fmt.Sprintf("'atoll %s' is done", strings.Join(args, " ")), func() error {
		_, err := n.Command(ctx, args...)
		return err
	})
}

// join adds a spare node in a zone.
func (f *Field) join(ctx context.Context, zone string) error {
	ctx, cancel := healing(ctx)
	defer cancel()
	spare := f.Cluster.Spares()[0]
	spare.SetZone(zone)
	f.Cluster.SetMember(spare, true)
	if err := errors.Join(spare.Wipe(), spare.Start()); err != nil {
		return err
	}
	return f.Cluster.WaitJoined(ctx, spare)
}

// leave removes a node, after a drain if wanted.
func (f *Field) leave(ctx context.Context, n *cluster.Node, drain bool) error {
	ctx, cancel := healing(ctx)
	defer cancel()
	asked := f.others(n)[0]
	if drain {
		if err := f.command(ctx, asked, "drain", n.Name, "--wait"); err != nil {
			return err
		}
		n.LetGo()
	}
	if err := f.remove(ctx, asked, n); err != nil {
		return err
	}
	f.Cluster.SetMember(n, false)
	if err := n.AwaitEnd(endTimeout); err != nil {
		return err
	}
	return errors.Join(n.Kill(), n.Wipe())
}

// remove repeats the removal of a node until it is gone, since an answer may be lost.
func (f *Field) remove(ctx context.Context, asked, n *cluster.Node) error {
	return f.Cluster.Eventually(ctx, healTimeout, n.Name+" is removed", func() error {
		_, err := asked.Command(ctx, "node", "remove", n.Name)
		if err == nil {
			return nil
		}
		if status, statusErr := asked.Status(ctx); statusErr == nil && status.Find(n.Name) == nil {
			return nil
		}
		return err
	})
}
