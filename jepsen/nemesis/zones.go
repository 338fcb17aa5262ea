package nemesis

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

const (
	// protectTimeout is the time for votes and extents to be spread over the zones while clients push.
	protectTimeout = 2 * time.Minute
	// failoverTimeout is the time for the remaining zones to have a leader, and to notice which nodes are gone.
	failoverTimeout = 15 * time.Second
)

// zones are faults of whole zones. A zone is all that the cluster promises to do without, so they come alone.
func zones() []Nemesis {
	return []Nemesis{{
		Name: "lose-zone", Does: "all nodes of one zone lose power for 8 to 30 s; the others must serve everything",
		Group: Processes, Needs: []Need{NeedZones}, solitary: true, Strike: loseZone,
	}}
}

func loseZone(ctx context.Context, f *Field) error {
	heal, cancel := healing(ctx)
	defer cancel()
	if err := f.Cluster.WaitZonesProtected(heal, protectTimeout); err != nil {
		return err
	}
	zone := f.leaderOrOne(ctx).Zone()
	nodes := f.Cluster.InZone(zone)
	t := f.begin("lose-zone", nodes...)
	defer t.end()
	before := pids(nodes)
	// The processes end first, so that none of them lives to see its disks fail.
	if err := errors.Join(each(nodes, (*cluster.Node).Kill), each(nodes, (*cluster.Node).LosePower)); err != nil {
		return err
	}
	t.sawGone(before, nodes)
	err := f.Cluster.WaitServing(heal, failoverTimeout)
	if err == nil {
		err = f.readableWithout(heal, failoverTimeout, nodes...)
	}
	if err == nil {
		t.saw("there is a leader without zone %s, and no blob is lost", zone)
		f.last(ctx, 8*time.Second, 30*time.Second)
	}
	return errors.Join(err, each(nodes, (*cluster.Node).Start))
}
